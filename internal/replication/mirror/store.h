#pragma once
// Store keeps the records that this node mirrors for others, in the files of format.h. Owned by the
// Service; runs on the node's loop.
//
// A write is confirmed after its file, and the name of a new file, are synced. Writes of one origin
// that arrive during a sync share the next one. A file is never appended to after an error or by a
// later process, so a crash or a failed sync can harm only records that were not confirmed.
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "internal/replication/mirror/rules.h"
#include "pkg/async/task_group.h"

namespace narad::mirror {

struct StoreOptions {
  std::string directory;  // created by the first write
  std::uint64_t bytes_max = 10ull << 30;
  std::uint64_t file_bytes = 8u << 20;  // a file takes no more writes at this size
  // Or at this age. A mirror that restarts together with the source dispatches whole files again.
  Nanos file_age = std::chrono::seconds(3);
  std::uint64_t waiting_bytes_max = 128U << 20U;  // in memory; a further write is refused
};

struct StoredFile {
  std::string path;
  std::uint64_t number = 0;          // a later file has a higher one
  bool is_damaged = false;           // a read has found that it may lack a record
  std::uint64_t bytes = 0;           // including the zeros at its end
  std::optional<Contents> contents;  // unset until a file of an earlier process has been read
  bool writing = false;
  // Null once the file is sealed, and while it is being written.
  std::shared_ptr<File> handle;
  bool sealed = false;
  std::uint64_t end = 0;  // of the records
  Nanos created_at{0}, written_at{0};

  // Ends the writes to the file. Returns whether it may be read, rewritten or removed.
  bool seal();
};
using StoredFilePtr = std::shared_ptr<StoredFile>;

class Store {
 public:
  struct Batch;
  // The records of one origin.
  struct Stream {
    OriginId origin{0};
    std::string source;                // the node that accepted them; empty while it is unknown
    std::vector<StoredFilePtr> files;  // oldest first
    std::shared_ptr<Batch> waiting;    // for the next sync
    bool writing = false;
  };

  bool is_open() const { return open_; }
  // No file has a number outside these two. Without files, the first is above the last.
  std::uint64_t first_number() const;
  std::uint64_t last_number() const { return last_number_; }
  const std::map<OriginId, Stream>& streams() const { return streams_; }

  // `on_stream` is called for each new stream, which lives until forget() succeeds.
  Store(Env& env, StoreOptions options, std::function<void(Stream&)> on_stream);

  // Lists the files of earlier processes. Until it has succeeded, write() fails.
  Task<Result<void>> open();
  Task<void> stop() { return tasks_.stop(); }

  // Makes the records in the body of a write durable. Fails with invalid_argument if the body is
  // malformed, and with another code if there is no space or the disk fails.
  Task<Result<void>> write(std::string source, std::string body);
  // Returns the size of the largest write that would succeed now. Fails if none would.
  Task<Result<std::uint64_t>> room();

  // Reads the contents of a file of an earlier process.
  Task<Result<void>> index(Stream& stream, StoredFilePtr file);
  // These two REQUIRE that seal() has returned true.
  Task<Result<void>> compact(Stream& stream, StoredFilePtr file,
                             std::shared_ptr<const ingress::Claim> claim);
  // REQUIRES: proof that every record of the file is dispatched.
  Task<Result<void>> remove(Stream& stream, StoredFilePtr file);
  // Destroys the stream if it has no files and no writes, and returns whether it did.
  bool forget(const Stream& stream);

  std::uint64_t bytes() const { return bytes_; }
  // Returns the number of records in all files. It is 0 only if nothing is held or being written:
  // whatever has not been read yet counts as one.
  std::uint64_t records() const;

 private:
  // Returns the error for a write that the store's own state and limits do not admit.
  Result<void> admit(std::uint64_t bytes) const;
  Stream& stream_of(OriginId origin);
  Task<void> write_batches(Stream& stream);
  Task<Result<void>> write_batch(Stream& stream, std::shared_ptr<Batch> batch);
  void resize(StoredFile& file, std::uint64_t bytes);

  Env& env_;
  Mutex probing_{env_};
  const StoreOptions options_;
  const std::function<void(Stream&)> on_stream_;
  bool open_ = false;
  std::map<OriginId, Stream> streams_;
  std::uint64_t last_number_ = 0;
  std::uint64_t bytes_ = 0;          // of all files
  std::uint64_t waiting_bytes_ = 0;  // of all batches
  std::optional<Error> failure_;     // of the last write to the disk
  Nanos retry_at_{0};
  TaskGroup tasks_;
};

// Reads a whole file of the store. Blocks.
Result<Bytes> read_stored(FileSystem& fs, const std::string& path);

}  // namespace narad::mirror
