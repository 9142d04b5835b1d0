#pragma once
// The plan of a repair: what is wrong, which files are replaced, and what that costs. Pure.
//
// A plan changes whole files only, and transaction.h saves each one first. Damage for which no safe
// change exists is an obstacle, which names the recovery step to take instead.
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "pkg/base/bytes.h"

namespace narad::repair {

struct Survey;

// A file on one of the node's disks. Disk 0 is the data directory.
struct FileRef {
  std::size_t disk = 0;
  std::string path;  // relative to the disk
  friend bool operator==(const FileRef&, const FileRef&) = default;
};

// The bytes [from, to) of a file.
struct ByteRange {
  std::uint64_t from = 0;
  std::uint64_t to = 0;
};

// The new content of a file: `head`, followed by ranges of the old content of `source`.
struct Content {
  Bytes head;
  std::string source = {};  // on the same disk; the plan changes that file too
  std::vector<ByteRange> ranges = {};

  std::uint64_t size() const;
};

struct Change {
  FileRef file;
  std::optional<Content> content;  // nothing: the file is set aside
};

// Each text is a sentence without its full stop.
struct Step {
  std::string problem;
  std::string action;
  std::vector<std::string> consequences;  // what is already lost, or is delivered again
  std::vector<Change> changes;
};

struct Obstacle {
  std::string problem;
  std::string advice;
};

struct Plan {
  std::vector<Step> steps;  // no file is changed by two steps
  std::vector<Obstacle> obstacles;

  std::vector<Change> changes() const;
};

Plan make_plan(const Survey& survey);

// Returns the plan as text for an operator. Names from the disk are not escaped.
std::string describe(const Plan& plan);

}  // namespace narad::repair
