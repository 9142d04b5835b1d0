#pragma once
// Address resolution for cluster members: the address that a node advertises, and the endpoint at
// which it reaches each other node. A node is identified by its id; its address may change at any
// time.
#include <map>
#include <optional>
#include <string>

#include "internal/cluster/metastore/state.h"
#include "internal/core/wire/member_messages.h"
#include "pkg/env/net.h"

namespace narad::cluster {

// Returns the address to advertise for `listen_addr`. That is the address itself, unless its host
// is empty or a wildcard. The host then comes from `own_peer_addr`, this node's entry in
// cluster.peers, or from `fallback_host` if that names no host either.
std::string advertised(const std::string& listen_addr, const std::string& own_peer_addr,
                       const std::string& fallback_host);

// Addresses that this process learned from authenticated peers while its metastore was behind: the
// peer's own address, or those it reported for other members. A hint is valid until the member's
// row in the metastore changes. Kept in memory only.
class AddressHints {
 public:
  void put(const metastore::State& state, const std::string& node, Endpoint at);
  std::optional<Endpoint> find(const metastore::State& state, const std::string& node) const;

 private:
  struct Hint {
    Endpoint at;
    RaftIndex row;  // changed_at of the member's row when the hint was stored; 0: no row
  };
  std::map<std::string, Hint> hints_;
};

// Returns the first of: a valid hint, the member's cluster_addr in the metastore, its entry in
// cluster.peers.
std::optional<Endpoint> address_of(const metastore::State& state, const AddressHints& hints,
                                   const std::map<std::string, Endpoint>& configured,
                                   const std::string& node);

// The same without hints, for use before a Membership (which owns the hints) exists.
inline std::optional<Endpoint> address_of(const metastore::State& state,
                                          const std::map<std::string, Endpoint>& configured,
                                          const std::string& node) {
  return address_of(state, AddressHints{}, configured, node);
}

// Returns the member addresses in the metastore, for the response to GET /peer/v1/who.
std::vector<wire::MemberAddress> known_addresses(const metastore::State& state);

}  // namespace narad::cluster
