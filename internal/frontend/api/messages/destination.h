#pragma once
// The steps of a produce that depend on its topic. The produce routes and the SQS endpoint share
// them. They run on the node's event loop, and their arguments outlive their tasks.
#include <span>

#include "internal/frontend/api/context.h"
#include "internal/frontend/api/messages/batch.h"

namespace narad::api {

// The topic's row, looked up once per request.
struct Destination {
  metastore::TopicRowPtr row;
  // The topic has held the records before. Fan-out and dead letters bypass the checks of a produce,
  // so its schema, its need for keys and the retention of its children do not apply.
  bool restores = false;
  // As in a redrive, the records go only to this topic, even if it is full or a delay child.
  bool takes_back = false;
  std::uint32_t keyless_run = 1;  // this many messages without a key go to one partition in a row

  const Ordering& ordering() const { return row->topic.ordering; }
};

// Errors: not_found, and conflict for a delay child unless it `takes_back` the records. The API
// reports them before any other error that depends on the topic.
Result<Destination> find_destination(Context& context, const std::string& name,
                                     bool takes_back = false);

// Returns the first record that the topic's schema rejects. `owner` owns the records. REQUIRES: the
// topic has a schema.
Task<Result<std::optional<schemas::InvalidPayload>>> check_schema(
    Context& context, const Destination& to, std::span<const BatchRecord> records,
    std::shared_ptr<const void> owner);
// Refuses a delay that retention would outrun, in the topic or in a child that gets a copy.
Result<void> check_delay(const Context& context, const Destination& to, const BatchRecord& record);

// Refuses what the topic's settings for order and deduplication rule out.
Result<void> check_ordering_rules(const Destination& to, const BatchRecord& record);

// Gives the record its final id, key and partition. REQUIRES: its partition, if it has one, exists.
void place(Context& context, const Destination& to, BatchRecord& record, UnixMillis now);
// Refuses delayed records while too many messages wait in their partitions. REQUIRES: the records
// have been placed.
Task<Result<void>> admit_delayed(Context& context, const Destination& to,
                                 std::span<const BatchRecord> records);

// Makes the records durable, and takes their keys and values. They go to this node's ingress WAL,
// unless the topic has a window. Then they go straight to their partitions, and each record gets
// its `offset` and `duplicate`. A duplicate also gets its original's id.
// Errors: busy with reasons::kTopicFull, and those of Broker::produce() or Broker::send().
// REQUIRES: there is at least one record, and all have been placed.
Task<Result<void>> accept(Context& context, const Destination& to, std::span<BatchRecord> records,
                          UnixMillis now);

}  // namespace narad::api
