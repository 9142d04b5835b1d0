#include "pkg/objstore/directory_store.h"

#include <algorithm>
#include <cerrno>

#include "pkg/base/text.h"
#include "pkg/objstore/job_queue.h"

namespace narad::objstore {
namespace {

// Reads and changes have separate queues, so that a read does not wait for an upload.
constexpr std::size_t kJobsPerQueue = 2;
constexpr int kCreateAttemptsMax = 16;

// Returns the directories of a key, outermost first: "a" and "a/b" for "a/b/c".
std::vector<std::string> directories_of(std::string_view key) {
  std::vector<std::string> directories;
  for (std::size_t slash = key.find('/'); slash != std::string_view::npos;
       slash = key.find('/', slash + 1)) {
    directories.emplace_back(key.substr(0, slash));
  }
  return directories;
}

// The blocking half of the store. Each job has its own copy.
class ObjectFiles {
 public:
  ObjectFiles(FileSystem& fs, std::string root) : fs_(fs), root_(std::move(root)) {}
  const std::string& root() const { return root_; }

  Result<void> put(const std::string& key, const std::string& temporary_key, ByteView bytes) const;
  Result<std::string> get(const std::string& key, ByteRange range) const;
  Result<std::uint64_t> size_of(const std::string& key) const;
  Result<void> remove(const std::string& key) const;
  Result<Page> list(const std::string& prefix, const std::string& after) const;

 private:
  std::string path_of(std::string_view key) const {
    return key.empty() ? root_ : join_path(root_, key);
  }
  Result<void> check_root() const;
  Error unless_root_is_missing(const Error& error) const;
  Result<std::unique_ptr<File>> create(const std::string& key) const;
  Result<void> write_temporary(const std::string& key, ByteView bytes) const;
  void remove_empty_directories(const std::string& key) const;
  Result<void> walk(const std::string& prefix, const std::string& after, Page& page) const;

  FileSystem& fs_;
  std::string root_;
};

Result<void> ObjectFiles::check_root() const {
  const auto root = fs_.stat(root_);
  if (root && root.value().is_directory) return ok();
  if (root) return Error(Errc::unavailable, "the store's path is a file; name a directory");
  if (root.error().code() != Errc::not_found) return root.error();
  return Error(Errc::unavailable,
               "the store's directory does not exist; mount its file system, or create it");
}

// The root is checked after the failed call, because it may have been unmounted just before it.
Error ObjectFiles::unless_root_is_missing(const Error& error) const {
  if (error.code() != Errc::not_found) return error;
  const auto root = check_root();
  return root ? error : root.error();
}

// Creates a file and its directories. Until the file exists, any machine may remove one of those
// directories because it is empty, and then this starts again.
Result<std::unique_ptr<File>> ObjectFiles::create(const std::string& key) const {
  for (int attempts = 1;; ++attempts) {
    auto file = fs_.open(path_of(key), OpenMode::create_new);
    if (file || file.error().os_errno() != ENOENT || attempts == kCreateAttemptsMax) return file;
    NARAD_TRY(check_root());
    for (const std::string& directory : directories_of(key)) {
      const auto made = fs_.mkdir(path_of(directory));
      if (!made && made.error().os_errno() != EEXIST && made.error().os_errno() != ENOENT)
        return made.error();
    }
  }
}

Result<void> ObjectFiles::write_temporary(const std::string& key, ByteView bytes) const {
  NARAD_TRY(const auto file, create(key));
  NARAD_TRY(write_all(*file, bytes, 0));
  NARAD_TRY(file->sync());
  file->drop_cache();  // so that a caller who reads the object back checks the stored bytes
  // Whoever created a directory may not have synced its parent. The file now keeps them all in
  // place.
  for (const std::string& directory : directories_of(key)) {
    NARAD_TRY(fs_.sync_dir(parent_path(path_of(directory))));
  }
  return ok();
}

Result<void> ObjectFiles::put(const std::string& key, const std::string& temporary_key,
                              ByteView bytes) const {
  Result<void> done = write_temporary(temporary_key, bytes);
  if (done) done = fs_.rename(path_of(temporary_key), path_of(key));
  if (done) return fs_.sync_dir(parent_path(path_of(key)));
  // Proof: the random name belongs to this put, which has failed.
  (void)fs_.remove(path_of(temporary_key));
  remove_empty_directories(key);
  return unless_root_is_missing(done.error());
}

Result<std::string> ObjectFiles::get(const std::string& key, ByteRange range) const {
  const auto file = fs_.open(path_of(key), OpenMode::read);
  if (!file && file.error().os_errno() == EISDIR)
    return Error(Errc::not_found, "it is a directory");
  if (!file) return unless_root_is_missing(file.error());
  NARAD_TRY(const std::uint64_t size, file.value()->size());
  if (range.at + range.bytes > size) {
    return Error(Errc::unavailable,
                 cat("the object ends before the requested range does, after ", size, " bytes"));
  }
  std::string bytes(range.bytes, '\0');
  NARAD_TRY(read_exact(*file.value(), std::as_writable_bytes(std::span(bytes)), range.at));
  return bytes;
}

Result<std::uint64_t> ObjectFiles::size_of(const std::string& key) const {
  const auto found = fs_.stat(path_of(key));
  if (!found) return unless_root_is_missing(found.error());
  if (found.value().is_directory) return Error(Errc::not_found, "it is a directory");
  return found.value().size;
}

void ObjectFiles::remove_empty_directories(const std::string& key) const {
  const std::vector<std::string> directories = directories_of(key);
  for (auto directory = directories.rbegin(); directory != directories.rend(); ++directory) {
    // Proof: rmdir removes only an empty directory, and a put that needs it creates it again.
    const auto removed = fs_.rmdir(path_of(*directory));
    if (!removed && removed.error().code() != Errc::not_found) return;
  }
}

Result<void> ObjectFiles::remove(const std::string& key) const {
  const auto size = size_of(key);
  if (!size && size.error().code() != Errc::not_found) return size.error();
  if (size) {
    // Proof: the caller of Store::remove() has it.
    const auto removed = fs_.remove(path_of(key));
    if (!removed && removed.error().code() != Errc::not_found) return removed;
  }
  // An earlier call may have removed the file without a sync. If the directory has been removed
  // too, the sync of the nearest remaining one makes that durable.
  for (std::string directory = parent_path(path_of(key));; directory = parent_path(directory)) {
    const auto synced = fs_.sync_dir(directory);
    if (synced) break;
    if (synced.error().code() != Errc::not_found || directory == root_)
      return unless_root_is_missing(synced.error());
  }
  remove_empty_directories(key);
  return ok();
}

// Adds the objects below `prefix` to the page, until it is full. Entries may vanish at any time.
Result<void> ObjectFiles::walk(const std::string& prefix, const std::string& after,
                               Page& page) const {
  const auto names = fs_.list(path_of(std::string_view(prefix).substr(0, prefix.rfind('/'))));
  if (!names) return names.error().code() == Errc::not_found ? check_root() : names.error();
  // A directory sorts as its name and a slash. Each name is entered as both a file and a directory,
  // so that only the entries on this page need a stat.
  std::vector<std::string> candidates;
  for (const std::string& name : names.value()) {
    std::string key = prefix + name;
    if (!is_key(key) || key == "lost+found") continue;
    if (key > after) candidates.push_back(key);
    key += '/';
    if (key > after || after.starts_with(key)) candidates.push_back(std::move(key));
  }
  std::sort(candidates.begin(), candidates.end());
  std::string_view last_file;
  for (const std::string& candidate : candidates) {
    const bool as_directory = candidate.ends_with('/');
    const std::string_view key(candidate.data(), candidate.size() - (as_directory ? 1 : 0));
    if (key == last_file) continue;
    const auto found = fs_.stat_link(path_of(key));
    if (!found && found.error().code() != Errc::not_found) return found.error();
    if (!found || found.value().is_link || found.value().is_directory != as_directory) continue;
    if (as_directory) {
      NARAD_TRY(walk(candidate, after, page));
    } else if (page.objects.size() < kPageObjectsMax) {
      page.objects.push_back({candidate, found.value().size});
      last_file = key;
    } else {
      page.more = true;
    }
    if (page.more) break;
  }
  return ok();
}

Result<Page> ObjectFiles::list(const std::string& prefix, const std::string& after) const {
  Page page{{}, false};
  NARAD_TRY(walk(prefix, after, page));
  NARAD_TRY(check_root());
  return page;
}

class DirectoryStore final : public Store {
 public:
  DirectoryStore(Env& env, std::string root)
      : env_(env),
        files_(env.fs, std::move(root)),
        reads_(env, kJobsPerQueue),
        changes_(env, kJobsPerQueue) {}

  Task<Result<void>> put(std::string key, Content content) override {
    NARAD_CO_TRY(check_key(key));
    const std::uint64_t nonce = env_.random.next();
    const std::string temporary =
        cat(key, kTemporaryMark, narad::to_hex(std::as_bytes(std::span(&nonce, 1))));
    auto job = [files = files_, key, temporary, bytes = content.bytes] {
      return files.put(key, temporary, as_bytes(*bytes));
    };
    const auto done =
        co_await changes_.run("put object", limit_for(content.bytes->size()), std::move(job));
    if (!done) co_return failed("write", key, done.error());
    co_return ok();
  }

  Task<Result<std::string>> get(std::string key, ByteRange range) override {
    NARAD_CO_TRY(check_key(key));
    NARAD_CO_TRY(check_range(range));
    auto job = [files = files_, key, range] { return files.get(key, range); };
    auto bytes = co_await reads_.run("get object", limit_for(range.bytes), std::move(job));
    if (!bytes) co_return read_failed(key, bytes.error());
    co_return std::move(bytes);
  }

  Task<Result<Head>> head(std::string key) override {
    NARAD_CO_TRY(check_key(key));
    auto job = [files = files_, key] { return files.size_of(key); };
    const auto size = co_await reads_.run("size object", limit_for(0), std::move(job));
    if (!size) co_return read_failed(key, size.error());
    co_return Head{size.value()};
  }

  Task<Result<void>> remove(std::string key) override {
    NARAD_CO_TRY(check_key(key));
    auto job = [files = files_, key] { return files.remove(key); };
    const auto done = co_await changes_.run("remove object", limit_for(0), std::move(job));
    if (!done) co_return failed("remove", key, done.error());
    co_return ok();
  }

  Task<Result<Page>> list(std::string prefix, std::string after) override {
    NARAD_CO_TRY(check_prefix(prefix));
    auto job = [files = files_, prefix, after] { return files.list(prefix, after); };
    auto page = co_await reads_.run("list objects", limit_for(0), std::move(job));
    if (!page) co_return failed("list", prefix, page.error());
    co_return std::move(page);
  }

  std::string name() const override { return files_.root(); }

 private:
  // The limit includes the wait in the queue, and there is only one attempt.
  static Nanos limit_for(std::uint64_t bytes) { return 3 * time_allowed(bytes); }

  Error failed(std::string_view verb, std::string_view key, const Error& error) const {
    std::string_view advice;
    if (is_disk_full(error)) advice = "; the store is full, so free some space";
    if (error.code() == Errc::forbidden)
      advice = "; give this user permission to read and write the directory";
    if (error.os_errno() == EROFS) advice = "; mount the file system for writing";
    return {Errc::unavailable,
            cat("cannot ", verb, ' ', join_path(name(), key), ": ", error.text(), advice),
            error.os_errno()};
  }
  Error read_failed(std::string_view key, const Error& error) const {
    if (error.code() != Errc::not_found) return failed("read", key, error);
    return {Errc::not_found,
            cat("cannot read ", join_path(name(), key), ": the object does not exist")};
  }

  Env& env_;
  const ObjectFiles files_;
  JobQueue reads_;
  JobQueue changes_;
};

}  // namespace

std::unique_ptr<Store> make_directory_store(Env& env, std::string root) {
  return std::make_unique<DirectoryStore>(env, std::move(root));
}

}  // namespace narad::objstore
