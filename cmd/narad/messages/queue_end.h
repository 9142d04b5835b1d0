#pragma once
// QueueEnd decides when `narad sub --until-empty` has reached the end of the queue. A consume that
// returns nothing does not show that: messages may be leased, delayed, held back by a limit, or in
// a partition that cannot be read. Pure; the caller passes in the time.
#include <chrono>
#include <cstdint>
#include <optional>

#include "pkg/client/queues.h"

namespace narad::cli {

class QueueEnd {
 public:
  // The backlog must stay empty for this long, so that messages that were accepted just before the
  // command began can reach their partitions.
  static constexpr std::chrono::milliseconds kQuiet{500};
  // How long the backlog may be unknown or incomplete.
  static constexpr std::chrono::seconds kUnknownMax{30};

  enum class Verdict : std::uint8_t {
    reached,
    confirming,  // the backlog is empty, but not yet for long enough
    waiting,     // messages may still be delivered
    unknown,     // give up
  };

  // Like client::backlog_of(), but a partition that refuses commits counts as unavailable. Its new
  // messages wait in ingress WALs, or its owner is cut off and has been replaced.
  static client::Backlog backlog_of(client::TopicInfo topic, std::optional<PartitionId> only = {});

  // Takes the backlog after a consume that returned nothing, or nullopt if either request failed.
  Verdict observe(const std::optional<client::Backlog>& backlog, std::chrono::nanoseconds now);
  // Must be called when a message arrives.
  void reset() { *this = {}; }

 private:
  std::optional<std::chrono::nanoseconds> empty_since_;
  std::optional<std::chrono::nanoseconds> unknown_since_;
};

}  // namespace narad::cli
