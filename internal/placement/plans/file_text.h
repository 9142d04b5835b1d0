#pragma once
// Finds the JSON in a plan file, which may be the pasted output of kafka-reassign-partitions.sh.
// Pure.
#include <cstddef>
#include <optional>
#include <string>

#include "pkg/base/result.h"
#include "pkg/json/document.h"

namespace narad::plans {

inline constexpr std::size_t kFileBytesMax = std::size_t{256} << 20;
inline constexpr std::size_t kFileEntriesMax = 1'000'000;

// The JSON objects of a file. Lines and columns in each document are those of the file.
struct FileJson {
  json::Document plan;
  // The "Current partition replica assignment" that precedes a pasted proposal.
  std::optional<json::Document> current;
  std::string notice;  // which part of pasted output was taken; empty for a plain JSON file
};

// Returns too_large above the limits, before any tree is built. Returns invalid_argument, with a
// line number if there is one, if the file holds no valid JSON object or several to choose from.
Result<FileJson> find_json(std::string bytes);

// The errors for a file above kFileBytesMax, and above kFileEntriesMax.
Error too_many_bytes();
Error too_many_entries();

}  // namespace narad::plans
