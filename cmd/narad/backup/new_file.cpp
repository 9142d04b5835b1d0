#include "cmd/narad/backup/new_file.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <utility>

#include "cmd/narad/common/file.h"
#include "pkg/base/text.h"

namespace narad::cli {
namespace {

// One large sync would stall the nodes that share the disk.
constexpr std::uint64_t kWriteBackBytes = 4U << 20U;

}  // namespace

NewFile::NewFile(Env& env, std::string path)
    : fs_(env.fs),
      path_(std::move(path)),
      temporary_(join_path(parent_path(path_),
                           cat(".narad-backup-", to_hex16(env.random.next()), ".tmp"))) {}

NewFile::~NewFile() {
  // Proof: this object has created the file, and it is no finished backup under that name.
  if (is_temporary_) (void)fs_.remove(temporary_);
}

Error NewFile::name_is_taken() const {
  return Error(Errc::exists,
               cat(path_, " exists, and a backup never overwrites a file: choose another name"));
}

Result<void> NewFile::create() {
  const Result<FileStat> found = fs_.stat_link(path_);
  if (found) return name_is_taken();
  if (found.error().os_errno() != ENOENT) return found.error();
  if (const Result<void> created = create_file(temporary_, "", {}); !created)
    return created.error().with_context(cat("cannot write ", path_));
  is_temporary_ = true;
  NARAD_TRY(file_, fs_.open(temporary_, OpenMode::read_write));
  return ok();
}

Result<void> NewFile::append(std::string_view text) {
  NARAD_TRY(write_all(*file_, as_bytes(text), size_));
  size_ += text.size();
  if (size_ - written_back_ < kWriteBackBytes) return ok();
  written_back_ = size_;
  return file_->write_back();
}

Result<void> NewFile::sync() {
  NARAD_TRY(file_->sync());
  file_->drop_cache();
  return ok();
}

Result<void> NewFile::publish() {
  if (::renameat2(AT_FDCWD, temporary_.c_str(), AT_FDCWD, path_.c_str(), RENAME_NOREPLACE) == 0) {
    is_temporary_ = false;
  } else if (errno != EINVAL || ::link(temporary_.c_str(), path_.c_str()) != 0) {  // as on NFS
    return errno == EEXIST ? name_is_taken() : Error::system(errno, cat("rename to ", path_));
  }
  return sync_parent_directory(path_);
}

}  // namespace narad::cli
