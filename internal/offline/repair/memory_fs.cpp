#include "internal/offline/repair/memory_fs.h"

#include <algorithm>
#include <cerrno>

#include "pkg/base/text.h"

namespace narad::repair {
namespace {

class MemoryFile final : public File {
 public:
  explicit MemoryFile(std::shared_ptr<Bytes> content) : content_(std::move(content)) {}

  Result<std::size_t> pread(std::span<std::byte> buffer, std::uint64_t offset) override {
    const ByteView rest = ByteView(*content_).subspan(std::min(offset, content_->size()));
    const std::size_t count = std::min(buffer.size(), rest.size());
    std::ranges::copy(rest.first(count), buffer.begin());
    return count;
  }
  Result<std::size_t> pwrite(ByteView bytes, std::uint64_t offset) override {
    NARAD_TRY(allocate(offset + bytes.size()));
    std::ranges::copy(bytes, std::span(*content_).subspan(offset).begin());
    return bytes.size();
  }
  Result<std::size_t> pwritev(std::span<const ByteView> parts, std::uint64_t offset) override {
    const auto first = std::ranges::find_if(parts, [](ByteView part) { return !part.empty(); });
    return pwrite(first == parts.end() ? ByteView() : *first, offset);
  }
  Result<void> truncate(std::uint64_t size) override {
    content_->resize(size);
    return ok();
  }
  Result<void> allocate(std::uint64_t size) override {
    return truncate(std::max(size, content_->size()));
  }
  Result<void> sync() override { return ok(); }
  Result<void> datasync() override { return ok(); }
  Result<std::uint64_t> size() override { return content_->size(); }
  Result<bool> try_lock() override { return true; }

 private:
  std::shared_ptr<Bytes> content_;
};

Error absent(const std::string& path) { return Error::system(ENOENT, cat("open ", path)); }

}  // namespace

void MemoryFs::put(const std::string& path, Bytes content) {
  files_[path] = std::make_shared<Bytes>(std::move(content));
}

const Bytes* MemoryFs::find(const std::string& path) const {
  const auto file = files_.find(path);
  return file == files_.end() ? nullptr : file->second.get();
}

Result<std::unique_ptr<File>> MemoryFs::open(const std::string& path, OpenMode mode) {
  if (!files_.contains(path)) {
    if (mode == OpenMode::read || mode == OpenMode::read_write) return absent(path);
    put(path, {});
  } else if (mode == OpenMode::create_new) {
    return Error::system(EEXIST, cat("create ", path));
  }
  return std::unique_ptr<File>(std::make_unique<MemoryFile>(files_.at(path)));
}

Result<void> MemoryFs::remove(const std::string& path) {
  if (files_.erase(path) == 0) return absent(path);
  return ok();
}

Result<void> MemoryFs::rename(const std::string& from, const std::string& to) {
  auto file = files_.extract(from);
  if (!file) return absent(from);
  files_[to] = std::move(file.mapped());
  return ok();
}

Result<std::vector<std::string>> MemoryFs::list(const std::string& directory) {
  const std::string prefix = join_path(directory, "");
  std::vector<std::string> names;
  for (const auto& [path, content] : files_) {
    if (path.starts_with(prefix)) names.push_back(path.substr(prefix.size()));
  }
  return names;
}

Result<FileStat> MemoryFs::stat(const std::string& path) {
  FileStat stat;
  if (const Bytes* content = find(path)) {
    stat.size = content->size();
    return stat;
  }
  // The root and the working directory always exist, which ends make_directories().
  stat.is_directory = path == parent_path(path) || !list(path).value().empty();
  if (!stat.is_directory) return absent(path);
  return stat;
}

}  // namespace narad::repair
