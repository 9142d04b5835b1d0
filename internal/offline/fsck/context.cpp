// The helpers that all checks share.
#include <algorithm>

#include "internal/offline/fsck/parts.h"
#include "pkg/base/text.h"

namespace narad::fsck {

void Worker::advance(std::uint64_t bytes, bool read) {
  bytes = std::min(bytes, bytes_left);
  bytes_left -= bytes;
  if (bytes > 0 && monitor.advance) monitor.advance(bytes, read);
}

std::optional<std::vector<std::string>> names_in(Context& in, const std::string& directory) {
  auto names = in.fs.list(directory);
  if (names) return std::move(names).value();
  in.report.unchecked(directory, names.error());
  return std::nullopt;
}

bool has_name(const std::vector<std::string>& names, std::string_view name) {
  return std::ranges::find(names, name) != names.end();
}

SmallFile small_file(Context& in, const std::string& path, std::uint64_t limit) {
  SmallFile out;
  auto bytes = read_file(in.fs, path, limit);
  if (bytes) {
    out.bytes = std::move(bytes).value();
  } else if (bytes.error().code() == Errc::not_found) {
    out.missing = true;
  } else if (bytes.error().code() == Errc::too_large) {
    in.report.problem(Code::file_too_large, path, "is far too large for a file of this kind");
  } else {
    in.report.unchecked(path, bytes.error());
  }
  return out;
}

std::optional<std::uint64_t> parse_id_file(ByteView content) {
  std::string_view text = as_chars(content);
  if (text.ends_with('\n')) text.remove_suffix(1);
  return parse_hex16(text);
}

void report_stray_name(Context& in, const std::string& directory, const std::string& name) {
  const std::string path = join_path(directory, name);
  if (name.ends_with(".tmp")) {
    in.report.note(Code::temporary_file, path,
                   "is a temporary file that a crash has left; the node removes it");
  } else {
    in.report.note(Code::foreign_file, path, "is not a file that Narad uses; it is left alone");
  }
}

void report_newer_format(Context& in, const std::string& path, std::string what) {
  if (what.empty()) what = "was written by a newer release";
  in.report.unchecked(Code::newer_format, path, std::move(what)).remedy =
      "check it with the release that wrote it";
}

void report_hidden_error(Context& in, const std::string& where) {
  const std::optional<Error>& error = in.fs.first_error();
  if (error && in.report.count(Kind::unchecked) == 0) in.report.unchecked(where, *error);
}

}  // namespace narad::fsck
