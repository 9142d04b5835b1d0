#pragma once
// AddressCheck keeps a copy of a node, such as a restored backup in a rehearsal, from calling the
// cluster that it was copied from. The addresses in its metastore are then those of the original.
//
// An address that this process found in its metastore, and that cluster.peers does not confirm, is
// therefore not used until the node there has been asked where it knows this node to be. If that is
// elsewhere, and this node's id answers there, then this node is a copy. Asking changes nothing.
// Runs on the node's loop, and stores nothing.
#include <map>
#include <set>
#include <string>

#include "internal/cluster/membership/consensus.h"
#include "internal/cluster/peer/peers.h"

namespace narad::cluster {

class AddressCheck {
 public:
  // `caller` outlives this object. `configured` has the other nodes of cluster.peers.
  AddressCheck(Env& env, Consensus& consensus, peer::Caller& caller, const std::string& self,
               const std::map<std::string, Endpoint>& configured);

  // Whether that address of the member must not be called.
  bool doubts(const std::string& node, const Endpoint& at) const;
  // A member calls this node. Its stored address is accepted if nothing answers there, as behind a
  // broken link. Otherwise the caller may be a copy of the node that does.
  void heard_from(const std::string& node);
  bool is_copy() const { return is_copy_; }
  bool pending() const { return !in_doubt_.empty() && !is_copy_; }
  // Asks at each address that is in doubt. `own_addr` is the one that this node advertises.
  Task<void> run(std::string own_addr, Nanos deadline);

 private:
  Task<bool> check(std::string node, Endpoint at, std::string own_addr, Nanos deadline);

  Env& env_;
  peer::Caller& caller_;
  const std::string self_;
  std::string stored_addr_;  // this node's, in the metastore that it started with
  std::map<std::string, Endpoint> in_doubt_;
  std::set<std::string> silent_;  // those that did not answer the last question
  bool is_copy_ = false;
};

}  // namespace narad::cluster
