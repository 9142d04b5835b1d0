#pragma once
// Outbox divides a stream of records into batches for a broker, and stores in a progress file how
// many have been sent. The caller does the sending. Blocking.
//
// The file is synced after each accepted batch, so a run that is killed repeats at most one batch.
// It stores a hash of the destination and a hash of all records handled so far. A later run skips
// records only if both match, so it never skips a record that the destination has not received.
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "internal/offline/salvage/record.h"
#include "pkg/env/fs.h"

namespace narad::salvage {

inline constexpr std::size_t kBatchRecords = 1000;
// The lowest value that a broker's `http.max_batch_bytes` can have.
inline constexpr std::size_t kBatchBytes = 1u << 20;

// The value in a progress file, which has two slots (pkg/base/two_slot.h).
struct Progress {
  std::uint64_t destination = 0;  // a hash
  std::uint64_t sent = 0;
  std::uint64_t refused = 0;  // and skipped
  std::uint64_t digest = 0;   // of the sent and refused records, in order
  friend bool operator==(const Progress&, const Progress&) = default;
};
Bytes encode_progress(const Progress& progress);
std::optional<Progress> decode_progress(ByteView value);

// Returns true if a request that failed with this error of the client may succeed later.
bool is_temporary(const Error& error);

class Outbox {
 public:
  using NextRecord = std::function<std::optional<Record>()>;

  // Creates or opens the progress file and locks it. Then takes the records that an earlier run has
  // handled from `next`. `destination` identifies the server and the topic's incarnation. Fails
  // with conflict if the file is in use, is not a progress file, or belongs to another destination
  // or other records.
  static Result<std::unique_ptr<Outbox>> open(FileSystem& fs, const std::string& path,
                                              std::string_view destination, NextRecord next);

  // Returns the records to send next, or none at the end. They are valid until the next call.
  std::span<const Record> batch();
  // Records that the broker has accepted the last batch.
  Result<void> accepted();

  enum class Reaction : std::uint8_t {
    retry,    // the failure is temporary: wait, and send the batch again
    smaller,  // the next batch is a part of this one; send it immediately
    refused,  // the broker does not accept the batch's first record: stop, or call skip_refused()
    fail,     // no batch would succeed
  };
  // Takes the client's error for the last batch (pkg/client/client.h).
  Reaction rejected(const Error& error);
  // Records that the first record of the last batch is left out.
  Result<void> skip_refused();

  const Progress& progress() const { return progress_; }

 private:
  Outbox(std::unique_ptr<File> file, NextRecord next)
      : file_(std::move(file)), next_(std::move(next)) {}
  Result<void> resume(const std::string& path);
  Result<void> advance(std::size_t records);
  Result<void> store();

  std::unique_ptr<File> file_;
  NextRecord next_;
  Progress progress_;
  std::uint64_t slot_ = 0;                   // the sequence of the file's newest slot
  std::vector<Record> pending_;              // read, but neither sent nor skipped
  std::size_t batch_ = 0;                    // records in the last batch
  std::size_t records_max_ = kBatchRecords;  // for the next batch
  std::size_t bytes_max_ = kBatchBytes;      // lowered for good if a proxy allows less
};

}  // namespace narad::salvage
