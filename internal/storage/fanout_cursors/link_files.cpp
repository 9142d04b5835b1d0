#include "internal/storage/fanout_cursors/link_files.h"

#include <utility>

#include "pkg/base/text.h"

namespace narad::fanout {
namespace {

struct ReadCursor {
  FanoutCursor cursor;
  std::string file;
};

std::optional<ReadCursor> read_cursor(FileSystem& fs, const std::string& path, Incarnation parent) {
  for (int attempt = 0; attempt < 2; ++attempt) {
    const auto file = read_file(fs, path, kSidecarBytesMax);
    if (!file) continue;
    if (auto cursor = decode_cursor_file(file.value(), parent)) {
      return ReadCursor{std::move(*cursor), to_text(file.value())};
    }
  }
  return std::nullopt;
}

Result<void> take_marker(FileSystem& fs, const std::string& path, LinkFiles& out) {
  NARAD_TRY(Bytes file, read_file(fs, path, kMarkerFileBytesMax));
  out.marker = decode_marker_file(as_chars(file));
  out.records.marker_unreadable = !out.marker;
  if (out.marker) out.records.installed = out.marker->links;
  return ok();
}

}  // namespace

Result<LinkFiles> read_link_files(FileSystem& fs, const std::string& directory,
                                  Incarnation parent) {
  LinkFiles out;
  NARAD_TRY(auto names, fs.list(directory));
  for (const std::string& name : names) {
    const std::string path = join_path(directory, name);
    if (name == kMoveMarkerFileName) {
      NARAD_TRY(take_marker(fs, path, out));
    } else if (is_cursor_file_name(name) && out.cursors.size() < kSidecarsMax) {
      auto read = read_cursor(fs, path, parent);
      if (!read) {
        out.records.damaged.push_back(name);
        continue;
      }
      out.cursors.push_back({read->cursor.child, std::move(read->file)});
      out.records.cursors.push_back(std::move(read->cursor));
    }
  }
  return out;
}

Result<LinkRecords> read_link(FileSystem& fs, const std::string& directory, Incarnation parent,
                              const std::string& child) {
  LinkFiles out;
  const std::string name = cursor_file_name(child);
  const auto file = read_file(fs, join_path(directory, name), kSidecarBytesMax);
  if (file || file.error().code() == Errc::too_large) {
    const auto cursor = file ? decode_cursor_file(file.value(), parent) : std::nullopt;
    if (cursor) out.records.cursors.push_back(*cursor);
    if (!cursor) out.records.damaged.push_back(name);
  } else if (file.error().code() != Errc::not_found) {
    return file.error();
  }
  // A marker that cannot be read is reported as such, because it only decides between starts.
  const auto marker = take_marker(fs, join_path(directory, kMoveMarkerFileName), out);
  if (!marker && marker.error().code() != Errc::not_found) out.records.marker_unreadable = true;
  return std::move(out.records);
}

}  // namespace narad::fanout
