#pragma once
// `remote.list` in a partition's directory caches the names of its remote segments, so that a
// restart needs no listing of the store. It proves nothing: chain_of() decides which names count.
// Pure.
//
// The first line is "narad-remote-list 1". Each further line has a name, a space, and its id in
// hex.
#include <string>
#include <string_view>
#include <vector>

#include "internal/storage/tiering/format/remote_segment.h"

namespace narad::tiering {

inline constexpr std::string_view kListName = "remote.list";
inline constexpr std::uint64_t kListBytesMax = 256u << 20;

struct ListFile {
  std::vector<RemoteSegment> segments;
  std::size_t damaged_lines = 0;
};

std::string encode_list(const std::vector<RemoteSegment>& segments);
ListFile decode_list(std::string_view text);

}  // namespace narad::tiering
