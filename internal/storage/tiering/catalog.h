#pragma once
// Catalog knows the chain of remote segments of each tiered partition that this node has a copy of.
// It takes their names from memory, then from `remote.list`, and then from a listing of the store.
// Owned by the Service; runs on the node's loop.
#include <map>
#include <memory>
#include <vector>

#include "internal/storage/tiering/cluster_store.h"
#include "internal/storage/tiering/place.h"
#include "pkg/async/event.h"

namespace narad::tiering {

using ChainPtr = std::shared_ptr<const Chain>;

class Catalog {
 public:
  Catalog(Env& env, ClusterStore& store, storage::Partitions& partitions)
      : env_(env), store_(store), partitions_(partitions) {}

  // Return the chain, which may be incomplete. known() does no I/O, stored() may read
  // `remote.list`, and listed() may also ask the store.
  ChainPtr known(const Place& place);
  Task<ChainPtr> stored(Place place);
  Task<Result<ChainPtr>> listed(Place place);

  // Remembers a segment that is about to be recorded.
  void add(const Place& place, const RemoteSegment& segment);
  // Rewrites `remote.list` if it is out of date. A long list is rewritten less often.
  Task<Result<void>> save(Place place);
  // Forgets all other partitions. REQUIRES: `ids` is sorted.
  void keep_only(const std::vector<TopicPartition>& ids);

 private:
  struct Entry {
    explicit Entry(Env& env) : listing(env) {}
    RemoteLog remote;  // the newest that was seen; `chain` belongs to it
    Incarnation incarnation{0};
    ChainPtr chain = std::make_shared<const Chain>();
    std::vector<RemoteSegment> others;  // that may join the chain later
    bool file_read = false;
    std::string saved_in;  // the directory whose list has the version `saved`
    RaftIndex saved{0};
    Nanos save_after{0};
    Nanos list_after{0};  // set when even a whole listing has left the chain incomplete
    Mutex listing;

    void learn(const std::vector<RemoteSegment>& segments);
  };
  std::shared_ptr<Entry> entry_of(const Place& place);

  Env& env_;
  ClusterStore& store_;
  storage::Partitions& partitions_;
  std::map<TopicPartition, std::shared_ptr<Entry>> entries_;
};

}  // namespace narad::tiering
