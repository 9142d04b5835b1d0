#pragma once
// OrderOracle checks the promises of an ordered topic from what its clients have sent and received.
// It looks into no node. Times are those of the simulation. Pure.
//
// The messages of a key are numbered from 0, and the next is made only once the last is confirmed.
// A member that returns a text has found a violation if the text is not empty.
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "internal/core/model/messages/message.h"
#include "pkg/base/text.h"

namespace narad::simtest {

class OrderOracle {
 public:
  struct Name {
    std::string key;
    std::size_t number = 0;
  };
  // One record of a consume's response.
  struct Delivery {
    Name name;
    Placement place;
    std::uint64_t nonce = 0;
  };
  enum class Answer : std::uint8_t { done, already_acked, lease_lost, unknown };

  // ---- producers
  // Returns the message to send: the unconfirmed one, or else a new one.
  Name next(const std::string& key);
  std::vector<Name> unconfirmed() const;
  std::string confirmed(const Name& name, const Placement& place);

  // ---- consumers
  // The request began at `asked`. Its leases are certainly live before `live_until`.
  std::string delivered(const std::vector<Delivery>& batch, Nanos asked, Nanos now,
                        Nanos live_until);
  // Call before a request that would end the lease. Returns until when it was certainly live.
  Nanos ending(const Delivery& lease, bool acks);
  std::string ended(const Delivery& lease, bool acks, Answer answer, Nanos live_until, Nanos now);
  std::string extended(const Delivery& lease, Answer answer, Nanos now, Nanos live_until);

  // Call once all messages are confirmed, and the topic has no backlog.
  std::string check_end() const;

 private:
  struct Sent {
    std::optional<Placement> place;
    bool confirmed = false;
    bool ack_sent = false;
    std::optional<Nanos> settled_at;  // since when a client knows that
  };
  struct Key {
    std::vector<Sent> messages;
    std::map<std::pair<std::size_t, std::uint64_t>, Nanos> leases;  // by number and nonce
    std::map<std::pair<std::size_t, std::uint64_t>, Nanos>
        acking;  // those that only an ack has ended
  };

  static std::string text_of(const Name& name) {
    return cat("message ", name.key, '/', name.number);
  }
  std::string check_place(const Name& name, const Placement& place);
  std::string check_order(const std::vector<Delivery>& batch, std::size_t index, Nanos now);

  std::map<std::string, Key> keys_;
};

}  // namespace narad::simtest
