#pragma once
// Garbage removes the objects of expired records and of deleted topics. It finds them by listing
// the store, so it also removes objects whose upload was never recorded. Owned by the Service; runs
// on the node's loop.
#include <map>
#include <string>

#include "internal/storage/tiering/context.h"

namespace narad::tiering {

class Garbage {
 public:
  explicit Garbage(Context& context) : context_(context) {}

  // Both run until they are cancelled. A partition's owner does the first, and the leader the
  // second.
  Task<void> remove_expired();
  Task<void> remove_deleted();

 private:
  struct Cleaned {
    Offset start{0};
    Nanos at{0};
  };
  Task<Result<void>> clean_partition(Place place);
  Task<Result<void>> clean_topic(std::string deleted_id);

  Context& context_;
  std::map<TopicPartition, Cleaned> cleaned_;
  std::map<std::string, Nanos> empty_since_;  // by DeletedTopic::id
};

}  // namespace narad::tiering
