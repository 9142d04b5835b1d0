#pragma once
// Writes records in the NDJSON format of `produce:batch` (internal/frontend/api/messages/batch.h).
#include <memory>
#include <string>
#include <string_view>

#include "internal/offline/salvage/record.h"
#include "pkg/env/fs.h"

namespace narad::json {
class Writer;
}

namespace narad::salvage {

// Adds the member that reproduces `payload` byte for byte: `value` as JSON or as a string where
// that is exact and fits on one line, and otherwise `value_base64`.
void write_value(json::Writer& object, std::string_view payload);

// Returns the record's line, including the newline. Fails if a broker would refuse the record: with
// too_large for a payload over the limit, and otherwise with invalid_argument.
// The line has the record's ids and headers, and the part of its delay that is left at `now`.
Result<std::string> batch_line(const Record& record, UnixMillis now = UnixMillis(0));

// A new file that gets its name only when it is complete and durable. Until then it is
// "<path>.partial", which the destructor removes. Blocking.
class OutputFile {
 public:
  // Fails with `exists` if `path` exists. `fs` must outlive the object.
  static Result<std::unique_ptr<OutputFile>> create(FileSystem& fs, std::string path);
  OutputFile(const OutputFile&) = delete;
  OutputFile& operator=(const OutputFile&) = delete;
  ~OutputFile();

  Result<void> append(std::string_view text);
  // Syncs the file and gives it its name. Fails with `exists` if the name has been taken meanwhile.
  Result<void> finish();

 private:
  OutputFile(FileSystem& fs, std::string path) : fs_(fs), path_(std::move(path)) {}

  FileSystem& fs_;
  const std::string path_;
  std::string partial_;  // empty unless this object has a file of that name
  std::unique_ptr<File> file_;
  std::uint64_t bytes_ = 0;
};

}  // namespace narad::salvage
