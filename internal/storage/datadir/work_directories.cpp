#include "internal/storage/datadir/work_directories.h"

#include <array>

#include "internal/core/model/names.h"
#include "internal/storage/datadir/names.h"
#include "pkg/base/text.h"

namespace narad::datadir {
namespace {

std::string named(const std::string& parent, char prefix, WorkKind kind) {
  constexpr std::array<std::string_view, 4> kNames{"moves", "quarantine", "deleted", "reserve"};
  return join_path(parent, cat(prefix, kNames.at(static_cast<std::size_t>(kind))));
}

// The volume of a directory, or the one on which it would be created.
Result<std::uint64_t> volume_of(FileSystem& fs, const std::string& directory) {
  const auto stat = fs.stat(directory);
  if (stat) return stat.value().volume;
  const std::string parent = parent_path(directory);
  if (stat.error().code() != Errc::not_found || parent == directory) return stat.error();
  return volume_of(fs, parent);
}

}  // namespace

Result<std::string> work_directory(FileSystem& fs, const std::string& disk, WorkKind kind,
                                   const std::string& parent) {
  NARAD_TRY(const std::uint64_t wanted, volume_of(fs, parent));
  for (const std::string& path :
       {named(disk, '.', kind), named(join_path(disk, kTopicsName), '@', kind)}) {
    NARAD_TRY(const std::uint64_t volume, volume_of(fs, path));
    if (volume == wanted) return path;
  }
  return named(parent, '@', kind);
}

Result<std::vector<std::string>> work_directories(FileSystem& fs, const std::string& disk,
                                                  WorkKind kind) {
  std::vector<std::string> out{named(disk, '.', kind)};
  const std::string topics = join_path(disk, kTopicsName);
  auto names = fs.list(topics);
  if (!names && names.error().code() == Errc::not_found) return out;
  if (!names) return names.error();
  NARAD_TRY(const std::uint64_t volume, volume_of(fs, topics));
  for (const std::string& name : names.value()) {
    const std::string path = join_path(topics, name);
    if (path == named(topics, '@', kind)) out.push_back(path);
    if (is_volume_entry(name)) continue;
    const auto stat = fs.stat(path);
    if (!stat && stat.error().code() != Errc::not_found) return stat.error();
    if (stat && stat.value().is_directory && stat.value().volume != volume) {
      out.push_back(named(path, '@', kind));
    }
  }
  return out;
}

}  // namespace narad::datadir
