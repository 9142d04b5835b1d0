#include "internal/storage/tiering/format/list_file.h"

#include <algorithm>

#include "pkg/base/text.h"

namespace narad::tiering {
namespace {

constexpr std::string_view kListHeading = "narad-remote-list 1";

std::string line_of(const RemoteSegment& segment) {
  return cat(name_of(segment), ' ', to_hex16(id_of(segment)));
}

std::string_view take_line(std::string_view& text) {
  const std::string_view line = text.substr(0, text.find('\n'));
  text.remove_prefix(std::min(line.size() + 1, text.size()));
  return line;
}

}  // namespace

std::string encode_list(const std::vector<RemoteSegment>& segments) {
  std::string text = cat(kListHeading, '\n');
  for (const RemoteSegment& segment : segments) text += cat(line_of(segment), '\n');
  return text;
}

ListFile decode_list(std::string_view text) {
  ListFile list;
  if (take_line(text) != kListHeading) ++list.damaged_lines;
  while (!text.empty()) {
    const std::string_view line = take_line(text);
    const std::optional<RemoteSegment> segment = parse_name(line.substr(0, line.find(' ')));
    if (segment && line_of(*segment) == line) {
      list.segments.push_back(*segment);
    } else {
      ++list.damaged_lines;
    }
  }
  return list;
}

}  // namespace narad::tiering
