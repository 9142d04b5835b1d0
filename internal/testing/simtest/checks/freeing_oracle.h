#pragma once
// FreeingOracle knows what clients have done with each message of the scenario "freeing". It judges
// every record that an owner is about to free, and every delivery of a reminder. Pure.
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "pkg/base/ids.h"
#include "pkg/env/clock.h"

namespace narad::simtest {

class FreeingOracle {
 public:
  // A record of a partition. `number` is the result of sending().
  struct Record {
    Offset offset{0};
    std::size_t number = 0;
    Nanos age{0};  // since its commit
    std::optional<Offset> carried_from = {};
  };
  struct Rules {
    Nanos kept{0};                                // the least age of a freed record
    std::map<std::string, Offset> children = {};  // with their attach offsets
    bool fanout_only = false;
    Offset copies_below{UINT64_MAX};  // a carried copy from here on does not replace its original
  };

  std::size_t sending(std::string topic, Nanos due);
  void accepted(std::size_t number) { messages_.at(number).accepted = true; }
  // Call these before the request, which may take effect whatever its response.
  void settling(const std::string& topic, std::size_t number);
  void rescheduling(std::size_t number, Nanos due);
  // A purge may take whatever is sent until it has ended, and its calls have arrived.
  void purging(const std::string& topic, Nanos until);
  // Call these after a successful response.
  void removed(std::size_t number) { messages_.at(number).removed_at = now_; }
  void rescheduled(std::size_t number, Nanos due) { messages_.at(number).due = due; }
  // The topic, which is a child or a dead-letter topic, has committed a copy.
  void copied(const std::string& topic, std::size_t number, bool dead_letter);

  // Call for a response to a consume of the message's own topic that was sent at `asked`.
  void delivered(std::size_t number, Nanos asked) { waits(number, asked, Nanos(0)); }
  // The same for a peek that shows it as delayed for that long.
  void waits(std::size_t number, Nanos asked, Nanos wait);
  // `log` has all of the partition's committed records. Those below `below` are about to go.
  void freeing(const std::string& topic, const Rules& rules, const std::vector<Record>& log,
               Offset below);
  // Returns the accepted messages of the topic that nobody has settled, or may have.
  std::vector<std::size_t> unsettled(const std::string& topic) const;
  bool was_copied(std::size_t number) const { return !messages_.at(number).copied_to.empty(); }
  // A reschedule does not apply to the copies in children.
  Nanos first_due_of(std::size_t number) const { return messages_.at(number).first_due; }

  void set_time(Nanos now) { now_ = now; }
  void fail(const std::string& why);
  const std::string& violation() const { return violation_; }

 private:
  struct Message {
    std::string topic;
    Nanos sent_at{0};
    Nanos due{0};  // the earliest time at which it may be delivered
    Nanos first_due{0};
    bool accepted = false;
    Nanos removed_at = Nanos::max();
    std::set<std::string> settled_in = {};
    std::set<std::string> copied_to = {};
  };
  bool may_be_settled(const std::string& topic, const Message& message) const;

  Nanos now_{0};
  std::vector<Message> messages_;
  std::map<std::string, Nanos> purged_until_;
  std::string violation_;
};

}  // namespace narad::simtest
