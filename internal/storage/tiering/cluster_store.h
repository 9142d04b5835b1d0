#pragma once
// ClusterStore is this node's access to the cluster's object store. It checks that the configured
// store is the cluster's, counts the requests that fail, and gives every error the mark of
// wire/store_errors.h. Owned by the Service; runs on the node's loop.
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "internal/cluster/metastore/metastore.h"
#include "internal/storage/tiering/format/chain.h"
#include "internal/storage/tiering/format/object_index.h"
#include "internal/storage/tiering/format/settled.h"
#include "internal/storage/tiering/options.h"
#include "pkg/objstore/store.h"

namespace narad::metrics {
class Registry;
}

namespace narad::tiering {

inline constexpr ErrorReason kForeignStore{"foreign_store"};  // see ClusterStore::check()
inline constexpr ErrorReason kObjectLost{"object_lost"};      // see ClusterStore::loss_error()

class ClusterStore {
 public:
  // `store` is null on a node without tiering.store, where every request fails.
  ClusterStore(Env& env, std::unique_ptr<objstore::Store> store, metastore::Proposer& metastore,
               metrics::Registry& registry, const Options& options);

  bool configured() const { return store_ != nullptr; }
  bool last_put_failed() const { return last_put_failed_; }
  // Succeeds if the store has the cluster's marker. Nothing may be written, deleted or believed to
  // be absent without it. A success is remembered for a few seconds.
  Task<Result<void>> check();
  // Always asks the store. A directory that has just been unmounted would accept an upload.
  Task<Result<void>> check_now();

  // As in objstore::Store: only a missing object gives not_found.
  Task<Result<void>> put(std::string key, objstore::Content content);
  Task<Result<std::string>> get(std::string key, objstore::ByteRange range);
  Task<Result<objstore::Head>> head(std::string key);
  Task<Result<std::uint64_t>> size_of(std::string key);
  Task<Result<void>> remove(std::string key);
  Task<Result<objstore::Page>> list(std::string prefix, std::string after,
                                    std::size_t count = objstore::kPageObjectsMax);

  struct Examined {
    std::uint64_t bytes = 0;
    std::optional<objstore::Expiry> expiry;
    bool may_be_archived = false;
  };
  // Returns an object's size, and what the bucket's rules will do to it. The object was not written
  // before `created`.
  Task<Result<Examined>> examine(std::string key, UnixMillis created);
  // Describes a rule of the bucket that applies to an object, or returns an empty string.
  const std::string& expiry_rule() const { return expiring_.text; }
  // The same for a storage class that is not known to stay readable.
  const std::string& class_in_doubt() const { return doubted_.text; }
  // Forgets the rule if it no longer applies to that object. Otherwise looks for one now and then.
  Task<void> recheck_expiry_rule();

  // Lists a partition's segments that begin at or after `from`.
  Task<Result<std::vector<RemoteSegment>>> list_segments(std::string prefix, Offset from);
  // The same, together with the partition's proofs.
  struct Listed {
    std::vector<RemoteSegment> segments;
    std::vector<SettledProof> proofs;
  };
  Task<Result<Listed>> list_partition(std::string prefix, Offset from);
  // Fetch and verify. A damaged object gives data_loss.
  Task<Result<ObjectIndex>> get_index(std::string prefix, RemoteSegment segment);
  Task<Result<std::string>> get_chunk(std::string prefix, RemoteSegment segment, Chunk chunk);
  // Succeeds if an operator has accepted the loss of these offsets. Otherwise returns an error that
  // says `why` they cannot be read, and how to accept that for them and the missing ones that
  // follow.
  Task<Result<void>> given_up(std::string prefix, OffsetSpan offsets, std::string why);
  // Also counts the error.
  Error loss_error(const std::string& prefix, OffsetSpan offsets, std::string_view why) const;

 private:
  template <class T>
  Result<T> counted(const char* request, std::string_view key, Result<T> result);
  Result<void> check_writable() const;
  // Reads the bucket's rules, unless that was done in the last minutes.
  Task<Result<void>> refresh_rules();
  // Returns the end of the remote log that has this prefix, or 0.
  Offset end_of_log_at(const std::string& prefix) const;

  Env& env_;
  const std::unique_ptr<objstore::Store> store_;
  metastore::Proposer& metastore_;
  metrics::Registry& registry_;
  const bool read_only_;
  std::optional<Nanos> checked_at_;
  bool last_put_failed_ = false;
  // What the store has said about one object. `text` is empty if nothing is known.
  struct Notice {
    std::string text, key;
    UnixMillis created{0};
  };
  Notice expiring_, doubted_;
  objstore::Lifecycle lifecycle_;
  Nanos rules_valid_until_{0};
  int rule_failures_ = 0;  // in a row
};

// Returns the error without the store's address, for those who are not its operators.
Error for_clients(const Error& error);

}  // namespace narad::tiering
