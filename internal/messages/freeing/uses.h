#pragma once
// The parts of a node that freeing works with. All of them must outlive their users.
#include <cstdint>
#include <functional>

#include "internal/core/model/names.h"

namespace narad {
namespace broker {
class LocalBroker;
}
namespace messages {
class Backlogs;
}
namespace metastore {
class Proposer;
}
namespace peer {
class Caller;
}
namespace storage {
class ClockWatch;
class Partitions;
}  // namespace storage
namespace tiering {
class Service;
}
}  // namespace narad

namespace narad::freeing {

struct Uses {
  metastore::Proposer& metastore;
  storage::Partitions& partitions;
  storage::ClockWatch& clock;
  broker::LocalBroker& local;
  tiering::Service& tiering;
  messages::Backlogs& backlogs;
  peer::Caller* peers;          // null on a node without peers
  std::uint64_t segment_bytes;  // seglog::Knobs
  // Called just before an owner frees the records below the offset. May be empty.
  std::function<void(const TopicPartition&, Offset below)> on_freeing = {};

  // Return the bytes that are worth a seal or a carry: usually, and while space is short.
  std::uint64_t gain_min() const { return segment_bytes / 128; }
  std::uint64_t gain_min_if_short() const { return segment_bytes / 4096; }
};

}  // namespace narad::freeing
