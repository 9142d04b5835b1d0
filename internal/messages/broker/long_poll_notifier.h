#pragma once
// Wakes long polls on one node when messages arrive on another. A node with a waiting client
// registers a time-limited interest with the topic's owners. An owner notifies the interested nodes
// when it has messages that no local consumer waits for. Messages that arrive while a notification
// is in flight are batched into the next one.
//
// Notifications may be lost, so waiting consumers also poll periodically. Owned by the node; runs
// on its event loop. It has no durable state.
#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "internal/messages/broker/remote_owners.h"
#include "internal/storage/partitions/partitions.h"
#include "pkg/async/task_group.h"

namespace narad::broker {

class LongPollNotifier {
 public:
  // Both references must outlive this object. Listens to `partitions` until stop().
  LongPollNotifier(Env& env, RemoteOwners& owners, storage::Partitions& partitions);
  ~LongPollNotifier();  // REQUIRES: stop() has returned, or the node was killed

  enum class Cover : std::uint8_t {
    held,   // the interest was already registered, so no message was missed
    fresh,  // newly registered: poll once more before waiting
    none,   // registration failed
  };
  // Registers or renews this node's interest in `topic` with `node`.
  Task<Cover> cover(std::string node, std::string topic);

  // Handlers for calls from other nodes.
  void interested(const std::string& node, const wire::InterestCall& call);
  void woken(const std::string& node, const wire::WakeCall& call);

  Task<void> stop();

 private:
  struct Interest {  // another node's interest in a topic that has partitions here
    Nanos until{0};
  };
  struct Peer {
    // The number of records of each topic and partition, to be sent.
    std::map<std::pair<std::string, delivery::Waiters::Scope>, std::uint64_t> pending;
    bool sending = false;
  };
  struct Registration {  // this node's interest, as registered with an owner
    explicit Registration(Env& env) : done(env) {}
    Nanos until{0};
    bool calling = false;
    Event done;
  };
  void available(const std::string& topic, std::uint64_t records, delivery::Waiters::Scope of);
  Task<void> send(std::string node);
  void forget_expired();

  Env& env_;
  RemoteOwners& owners_;
  storage::Partitions& partitions_;
  std::map<std::string, std::map<std::string, Interest>> interests_;  // topic -> node
  std::size_t interest_count_ = 0;
  std::map<std::string, Peer> peers_;
  std::map<std::pair<std::string, std::string>, std::shared_ptr<Registration>>
      registrations_;  // node, topic
  TaskGroup tasks_;
};

}  // namespace narad::broker
