#pragma once
// Tiered storage on one node. Every node has a Service, also without a store, because the metadata
// decides where a partition's log begins. Owned by the node; runs on its loop.
#include <memory>
#include <string>
#include <vector>

#include "internal/core/model/names.h"
#include "internal/core/model/topics/topic.h"
#include "internal/storage/partition_log/remote_records.h"
#include "internal/storage/tiering/options.h"
#include "pkg/seglog/view.h"

namespace narad::objstore {
class Store;
}

namespace narad::tiering {

struct Context;

class Service {
 public:
  // `store` is null if the node has none.
  Service(Env& env, Options options, Uses uses, std::unique_ptr<objstore::Store> store);
  ~Service();  // REQUIRES: stop() has returned, or the node was killed

  void start();
  // Ends the background work. Reads from the store fail afterwards.
  Task<void> stop();

  // Implements storage::PartitionsOptions::remote. Returns null if there is no such partition.
  std::shared_ptr<RemoteRecords> records_of(const TopicPartition& id);
  // Call this when a partition has been opened or closed.
  void files_changed(const TopicPartition& id);
  // Returns the value for Member::store_fault.
  std::string fault() const;
  // Returns one line for each problem with the store, for /readyz.
  std::vector<std::string> troubles() const;
  // For the operator's commands.
  Context& context();
  // Returns the objects that this node knows, as segments, oldest first. It leaves out those
  // without a usable time, which go with the segment that follows them. Makes no request to the
  // store.
  Task<std::vector<seglog::SegmentInfo>> dated_objects(TopicPartition id);
  // Makes an owned log begin at `start`, so that the objects below it are deleted.
  // REQUIRES (proof): a segment begins there, and the records below it are not needed.
  Task<Result<void>> raise_start(TopicPartition id, Assignment row, Offset start);
  // See copy_check.h.
  Task<Result<std::string>> check_copy(TopicPartition id, std::string directory, LogId log,
                                       Offset base, Offset end);

 private:
  struct Parts;
  const std::unique_ptr<Parts> parts_;
};

}  // namespace narad::tiering
