#pragma once
// An operator's commands on the object store. They need a node with the store.
#include <optional>
#include <string>
#include <vector>

#include "internal/core/model/names.h"
#include "pkg/async/task.h"
#include "pkg/base/ids.h"
#include "pkg/base/result.h"

namespace narad::operations {

struct OffsetRange {
  Offset from{0};
  Offset to{0};  // not included
};

struct AdoptRequest {
  std::uint64_t store_id = 0;  // 0: the cluster's own, or else the only one in the store
  Incarnation after{0};        // the topic that the last request dealt with
  bool dry_run = false;
};

struct StoredPartition {
  OffsetRange offsets;
  Offset acked_below{0};
  UnixMillis last_commit{0};  // of the uploaded records; later ones are lost
  std::vector<OffsetRange> missing = {};
};

struct StoredTopic {
  Incarnation id{0};
  std::string name = {};     // empty if it has no manifest
  std::string outcome = {};  // adoptable, adopted, present, deleted or refused
  std::vector<StoredPartition> partitions = {};
  std::vector<std::string> notes = {};
};

struct AdoptStep {
  std::uint64_t store_id = 0;
  UnixMillis last_written{0};  // by the store's latest writer; 0: unknown
  std::vector<std::uint64_t> other_store_ids = {};
  std::optional<StoredTopic> topic = {};  // unset after the last one
};

class Store {
 public:
  virtual ~Store() = default;

  // Declares this cluster the store's only writer, so that deletions go on.
  virtual Task<Result<void>> claim() = 0;
  // Gives up the partition's missing objects, and the one that holds `damaged`. Returns their
  // offsets.
  virtual Task<Result<std::vector<OffsetRange>>> give_up(TopicPartition id,
                                                         std::optional<Offset> damaged,
                                                         bool dry_run) = 0;
  // Lets the objects of a fork expire with their offsets, which it returns.
  virtual Task<Result<OffsetRange>> release_fork(TopicPartition id) = 0;
  // Describes or adopts the store's next topic. Before the first adoption, it watches the store for
  // half a minute, and fails with conflict if another cluster writes to it.
  virtual Task<Result<AdoptStep>> adopt_next(AdoptRequest request) = 0;
};

}  // namespace narad::operations
