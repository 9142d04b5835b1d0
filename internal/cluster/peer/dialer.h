#pragma once
// Dialer opens authenticated connections to other nodes, on any route. Internal to this directory.
// Runs on one loop. The protocol is in docs/internals/peer-protocol.md.
#include <deque>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "internal/cluster/peer/handshake.h"
#include "internal/cluster/peer/mismatches.h"
#include "internal/cluster/peer/peers.h"
#include "pkg/async/event.h"

namespace narad::peer {

// Whether an attempt was refused: the connection because nothing listens, or the handshake by
// either side, by TLS, or for being of another protocol.
enum class Refused : std::uint8_t { no, connection, lane_by_peer, otherwise };
constexpr bool was_answered(Refused refused) { return refused > Refused::connection; }

// The outcome of an attempt. It has succeeded if the handshake is proven.
struct Dialled {
  StreamHolder stream = std::make_shared<std::unique_ptr<Stream>>();
  std::shared_ptr<Handshake> handshake = std::make_shared<Handshake>();
  bool nothing_listens = false;
  std::string why;  // it has failed

  Refused refused() const;
};

class Dialer {
 public:
  struct Target {
    Endpoint at;
    Lane lane = Lane::control;
    std::string node = {};  // empty: whichever listens there
    Route route = {};
  };

  // The references outlive this object.
  Dialer(Env& env, const PeersOptions& options, const Self& self, const AddressBook& book)
      : env_(env), options_(options), self_(self), book_(book), offered_(env) {}

  Task<void> dial(Target to, std::shared_ptr<Dialled> out);

  // Keeps a connection that `node` has opened, for the reverse route.
  void keep_offer(const std::string& node, std::unique_ptr<Stream> stream);
  void drop_offers() { offers_.clear(); }

  const Mismatches& mismatches() const { return mismatches_; }

 private:
  Task<void> attempt(Target to, bool previous_secret, std::shared_ptr<Dialled> out);
  // Each of these sets `out->stream`, or else `out->why`.
  Task<void> open_direct(Endpoint at, std::shared_ptr<Dialled> out);
  Task<void> open_relayed(Target to, std::shared_ptr<Dialled> out);
  Task<void> take_offer(std::string node, std::shared_ptr<Dialled> out);

  Env& env_;
  const PeersOptions& options_;
  const Self& self_;
  const AddressBook& book_;
  Mismatches mismatches_;
  std::set<Endpoint> on_previous_secret_;  // addresses that last accepted the previous secret
  std::map<std::string, std::deque<std::unique_ptr<Stream>>> offers_;  // the newest at the back
  Event offered_;
};

}  // namespace narad::peer
