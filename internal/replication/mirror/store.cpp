#include "internal/replication/mirror/store.h"

#include <algorithm>
#include <utility>

#include "internal/core/model/disks/disk_space.h"
#include "internal/replication/mirror/format.h"
#include "pkg/base/text.h"

namespace narad::mirror {
namespace {

constexpr std::uint64_t kStoredBytesMax = 1u << 30;  // a larger file is not ours
constexpr Nanos kDiskRetry = std::chrono::seconds(1);

struct Listed {
  FileName name;
  std::uint64_t bytes = 0;
};

Result<std::vector<Listed>> list_stored(FileSystem& fs, const std::string& directory) {
  std::vector<Listed> found;
  const auto names = fs.list(directory);
  if (!names && names.error().code() == Errc::not_found) return found;
  if (!names) return names.error();
  for (const std::string& name : names.value()) {
    const std::string path = join_path(directory, name);
    if (const auto parsed = parse_file_name(name)) {
      NARAD_TRY(const FileStat stat, fs.stat(path));
      found.push_back({*parsed, stat.size});
    } else if (name.ends_with(".mirror.tmp")) {
      // Proof: a compaction did not finish, so the file that it was to replace still exists.
      (void)fs.remove(path);
    }
  }
  return found;
}

// One write and sync of a file.
struct Append {
  std::string path;
  std::shared_ptr<File> handle;  // null: the file is new
  Bytes header;                  // of a new file
  std::uint64_t at = 0;          // where the records go
  bool grows = false;
  std::uint64_t zeros = 0;  // to write after the records
};

Result<std::shared_ptr<File>> append_records(FileSystem& fs, const Append& append,
                                             ByteView records) {
  const std::string directory = parent_path(append.path);
  std::shared_ptr<File> handle = append.handle;
  if (!handle) {
    NARAD_TRY(make_directories(fs, directory));
  }
  if (append.grows) {
    NARAD_TRY(const DiskSpace space, fs.space(directory));
    const DiskRoom disk{space.total, space.available};
    if (!disk.admits(records.size() + append.zeros)) return disk.refusal(directory);
  }
  if (!handle) {
    NARAD_TRY(handle, fs.open(append.path, OpenMode::create_new));
    NARAD_TRY(write_all(*handle, append.header, 0));
  }
  NARAD_TRY(write_all(*handle, records, append.at));
  if (append.zeros != 0) {
    NARAD_TRY(write_all(*handle, Bytes(append.zeros), append.at + records.size()));
  }
  NARAD_TRY(handle->datasync());
  if (!append.handle) {
    NARAD_TRY(fs.sync_dir(directory));
  }
  return handle;
}

Result<std::uint64_t> room_in(FileSystem& fs, const std::string& directory) {
  NARAD_TRY(make_directories(fs, directory));
  NARAD_TRY(const DiskSpace space, fs.space(directory));
  const DiskRoom disk{space.total, space.available};
  if (!disk.admits(kZeroStep + 1)) return disk.refusal(directory);
  // A disk with space may still fail, or be too slow.
  const std::string path = join_path(directory, "probe.mirror.tmp");
  // Proof: the file has no content.
  (void)fs.remove(path);
  NARAD_TRY(const auto file, fs.open(path, OpenMode::create_new));
  NARAD_TRY(write_all(*file, Bytes(1), 0));
  NARAD_TRY(file->datasync());
  // Proof: likewise.
  (void)fs.remove(path);
  return disk.spare() - kZeroStep;
}

struct Indexed {
  std::string source;
  Contents contents;
  std::uint64_t bytes = 0;
  std::size_t damaged_bytes = 0;
  std::size_t intact = 0;  // the records that a compaction has read
};

Result<Indexed> index_stored(FileSystem& fs, const std::string& path, OriginId origin) {
  NARAD_TRY(const Bytes bytes, read_stored(fs, path));
  NARAD_TRY(const FileHeader header, decode_file_header(origin, bytes));
  Indexed out{header.source, {}, bytes.size()};
  out.damaged_bytes =
      scan_records(origin, ByteView(bytes).subspan(header.bytes),
                   [&](const ingress::Frame& frame, ByteView) { out.contents.add(frame); });
  return out;
}

Result<Indexed> compact_stored(FileSystem& fs, const std::string& path, OriginId origin,
                               const std::string& source, const ingress::Claim& claim) {
  NARAD_TRY(const Bytes bytes, read_stored(fs, path));
  Bytes kept = encode_file_header(origin, source);
  Indexed out;
  scan_records(origin, bytes, [&](const ingress::Frame& frame, ByteView record) {
    ++out.intact;
    if (is_dispatched(claim, frame.sequence, frame.message)) return;
    kept.insert(kept.end(), record.begin(), record.end());
    out.contents.add(frame);
  });
  // Proof: the source has reported every record that is left out as dispatched.
  NARAD_TRY(replace_file(fs, path, kept));
  out.bytes = kept.size();
  return out;
}

}  // namespace

Result<Bytes> read_stored(FileSystem& fs, const std::string& path) {
  return read_file(fs, path, kStoredBytesMax);
}

bool StoredFile::seal() {
  sealed = true;
  handle.reset();
  return !writing && contents;
}

// The writes of one origin that share a sync.
struct Store::Batch {
  explicit Batch(Env& env) : done(env) {}
  std::shared_ptr<Bytes> records = std::make_shared<Bytes>();
  Contents contents;
  std::optional<Result<void>> outcome;
  Event done;
};

Store::Store(Env& env, StoreOptions options, std::function<void(Stream&)> on_stream)
    : env_(env), options_(std::move(options)), on_stream_(std::move(on_stream)), tasks_(env) {}

Task<Result<void>> Store::open() {
  auto job = [&fs = env_.fs, directory = options_.directory] { return list_stored(fs, directory); };
  NARAD_CO_TRY(const std::vector<Listed> found,
               co_await blocking(env_, "mirror list", std::move(job)));
  for (const Listed& listed : found) {
    auto file = std::make_shared<StoredFile>();
    file->path = join_path(options_.directory, file_name(listed.name));
    file->number = listed.name.number;
    file->sealed = true;
    resize(*file, listed.bytes);
    last_number_ = std::max(last_number_, listed.name.number);
    stream_of(listed.name.origin).files.push_back(std::move(file));
  }
  open_ = true;
  co_return ok();
}

Store::Stream& Store::stream_of(OriginId origin) {
  const auto [at, added] = streams_.try_emplace(origin);
  at->second.origin = origin;
  if (added) on_stream_(at->second);
  return at->second;
}

void Store::resize(StoredFile& file, std::uint64_t bytes) {
  bytes_ = bytes_ - file.bytes + bytes;
  file.bytes = bytes;
}

std::uint64_t Store::first_number() const {
  std::uint64_t first = last_number_ + 1;
  for (const auto& [origin, stream] : streams_) {
    for (const StoredFilePtr& file : stream.files) first = std::min(first, file->number);
  }
  return first;
}

Result<void> Store::admit(std::uint64_t bytes) const {
  if (!open_ || tasks_.stopping()) return Error(Errc::unavailable, "its mirror is not open");
  if (bytes_ + waiting_bytes_ + bytes + kZeroStep > options_.bytes_max) {
    return Error(Errc::unavailable,
                 cat("it mirrors ", format_bytes(bytes_), ", and replication.mirror_max_bytes is ",
                     format_bytes(options_.bytes_max)));
  }
  if (waiting_bytes_ > options_.waiting_bytes_max)
    return Error(Errc::unavailable, "its disk is too slow");
  return ok();
}

Task<Result<std::uint64_t>> Store::room() {
  NARAD_CO_TRY(admit(1));
  const std::uint64_t below_limit = options_.bytes_max - bytes_ - waiting_bytes_ - kZeroStep;
  auto job = [&fs = env_.fs, directory = options_.directory] { return room_in(fs, directory); };
  const Mutex::Guard turn = co_await probing_.lock();
  NARAD_CO_TRY(const std::uint64_t on_disk, co_await blocking(env_, "mirror room", std::move(job)));
  retry_at_ = Nanos(0);
  co_return std::min(below_limit, on_disk);
}

Task<Result<void>> Store::write(std::string source, std::string body) {
  NARAD_CO_TRY(admit(body.size()));
  if (failure_ && env_.clock.mono() < retry_at_) co_return *failure_;
  Contents contents;
  const RecordVisitor count = [&contents](const ingress::Frame& f, ByteView) { contents.add(f); };
  NARAD_CO_TRY(const Write decoded, decode_write(body, count));
  Stream& stream = stream_of(decoded.origin);
  stream.source = std::move(source);
  if (!stream.waiting) stream.waiting = std::make_shared<Batch>(env_);
  const std::shared_ptr<Batch> batch = stream.waiting;
  batch->records->insert(batch->records->end(), decoded.records.begin(), decoded.records.end());
  batch->contents.add(contents);
  waiting_bytes_ += decoded.records.size();
  std::string().swap(body);
  if (!std::exchange(stream.writing, true)) tasks_.spawn("mirror: store", write_batches(stream));
  while (!batch->outcome) co_await batch->done.wait();
  co_return *batch->outcome;
}

Task<void> Store::write_batches(Stream& stream) {
  while (const std::shared_ptr<Batch> batch = std::exchange(stream.waiting, nullptr)) {
    const Result<void> written = co_await write_batch(stream, batch);
    waiting_bytes_ -= batch->records->size();
    if (written) {
      failure_.reset();
    } else {
      if (!failure_) {
        // Operator: Producers of replicated topics get 503 if no other mirror is available. Check
        // the disk.
        NARAD_LOG_WARN(env_.log,
                       "cannot store mirrored records; other nodes must use another mirror",
                       {"error", written.error()});
      }
      failure_ = written.error();
      retry_at_ = env_.clock.mono() + kDiskRetry;
    }
    batch->outcome = written;
    batch->done.notify_all();
  }
  stream.writing = false;
}

Task<Result<void>> Store::write_batch(Stream& stream, std::shared_ptr<Batch> batch) {
  Append append;
  if (stream.files.empty() || stream.files.back()->sealed) {
    append.header = encode_file_header(stream.origin, stream.source);
    auto added = std::make_shared<StoredFile>();
    added->number = ++last_number_;
    added->path = join_path(options_.directory, file_name({stream.origin, added->number}));
    added->contents.emplace();
    added->created_at = env_.clock.mono();
    added->end = append.header.size();
    stream.files.push_back(std::move(added));
  }
  const StoredFilePtr file = stream.files.back();
  append.path = file->path;
  append.handle = std::exchange(file->handle, nullptr);
  append.at = file->end;
  file->end += batch->records->size();
  append.grows = file->end > file->bytes;
  if (append.grows) {
    if (batch->records->size() <= kZeroedWriteMax) append.zeros = kZeroStep - file->end % kZeroStep;
    resize(*file, file->end + append.zeros);
  }
  file->writing = true;
  auto job = [&fs = env_.fs, append = std::move(append), records = batch->records] {
    return append_records(fs, append, *records);
  };
  const auto handle = co_await blocking(env_, "mirror append", std::move(job));
  file->writing = false;
  file->written_at = env_.clock.mono();
  const bool is_old = file->written_at - file->created_at >= options_.file_age;
  if (!handle || file->end >= options_.file_bytes || is_old) file->sealed = true;
  if (!handle) co_return handle.error();
  if (!file->sealed) file->handle = handle.value();
  file->contents->add(batch->contents);
  co_return ok();
}

Task<Result<void>> Store::index(Stream& stream, StoredFilePtr file) {
  auto job = [&fs = env_.fs, path = file->path, origin = stream.origin] {
    return index_stored(fs, path, origin);
  };
  NARAD_CO_TRY(Indexed found, co_await blocking(env_, "mirror read", std::move(job)));
  if (found.damaged_bytes != 0) {
    // Operator: The damaged records are lost only if the accepting node and every other mirror lost
    // them too. Unless there was a power cut, check the disk.
    NARAD_LOG_WARN(env_.log, "a mirror file is damaged; its intact records are used",
                   {"file", file->path});
  }
  if (stream.source.empty()) stream.source = std::move(found.source);
  file->contents = std::move(found.contents);
  co_return ok();
}

Task<Result<void>> Store::compact(Stream& stream, StoredFilePtr file,
                                  std::shared_ptr<const ingress::Claim> claim) {
  auto job = [&fs = env_.fs, path = file->path, origin = stream.origin, source = stream.source,
              claim] { return compact_stored(fs, path, origin, source, *claim); };
  NARAD_CO_TRY(Indexed kept, co_await blocking(env_, "mirror compact", std::move(job)));
  file->is_damaged = file->is_damaged || kept.intact < file->contents->records();
  file->contents = std::move(kept.contents);
  resize(*file, kept.bytes);
  co_return ok();
}

Task<Result<void>> Store::remove(Stream& stream, StoredFilePtr file) {
  auto job = [&fs = env_.fs, path = file->path]() -> Result<void> {
    NARAD_TRY(fs.remove(path));
    (void)fs.sync_dir(parent_path(path));  // a file that returns only causes duplicates
    return ok();
  };
  const Result<void> removed = co_await blocking(env_, "mirror remove", std::move(job));
  if (!removed && removed.error().code() != Errc::not_found) co_return removed;
  resize(*file, 0);
  std::erase(stream.files, file);
  co_return ok();
}

bool Store::forget(const Stream& stream) {
  if (!stream.files.empty() || stream.writing) return false;
  const OriginId origin = stream.origin;
  streams_.erase(origin);
  return true;
}

std::uint64_t Store::records() const {
  std::uint64_t records = open_ ? 0 : 1;
  for (const auto& [origin, stream] : streams_) {
    if (stream.writing) ++records;
    for (const StoredFilePtr& file : stream.files)
      records += file->contents ? file->contents->records() : 1;
  }
  return records;
}

}  // namespace narad::mirror
