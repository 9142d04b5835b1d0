#pragma once
// The backup file, which docs/internals/backup.md describes. The reader accepts any bytes, and
// holds one line at a time besides the catalog. Pure: the caller supplies the input and the output.
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "internal/core/model/queues/backup_state.h"
#include "internal/operations/backup/definitions.h"
#include "pkg/objstore/sha256.h"

namespace narad::backup {

inline constexpr std::uint64_t kFileVersion = 1;
inline constexpr std::size_t kLineBytesMax = 16U << 20U;

// The records of one partition, which ascend. A section that the catalog lacks was given up.
struct Section {
  TopicPartition source;
  PartitionPositions positions;
};

// Everything but the records.
struct Catalog {
  UnixMillis started{0}, ended{0};
  Definitions definitions;
  std::map<std::uint64_t, Section> sections;  // by number
  std::vector<std::string> missing;           // empty if the backup is complete
  std::vector<std::string> deleted;           // the topics that were deleted meanwhile
  std::uint64_t records = 0, bytes = 0;
  std::string sha256;
};

class FileWriter {
 public:
  using Output = std::function<Result<void>(std::string_view)>;
  explicit FileWriter(Output output) : output_(std::move(output)) {}

  Result<void> begin(UnixMillis now);
  // REQUIRES: `lines` has that many records, each with its newline.
  Result<void> add_records(std::uint64_t section, std::string_view lines, std::uint64_t records);
  // Fills in the catalog's counts and checksum. Only after this does the file pass for a backup.
  Result<void> finish(Catalog& catalog);
  std::uint64_t records() const { return records_; }
  std::uint64_t bytes() const { return bytes_; }

 private:
  Result<void> write(std::string_view text);
  Result<void> write_positions(std::uint64_t number, const Section& section);

  Output output_;
  objstore::Sha256Stream checksum_;
  std::uint64_t records_ = 0, bytes_ = 0;
};

struct Record {
  std::uint64_t section = 0;
  Offset offset{0};
  UnixMillis committed{0};
  std::optional<UnixMillis> due;
  bool returned = false;     // the topic's children do not get it
  std::string_view message;  // a JSON object with members; valid until the next call of the reader
  // In a child with a window, a copy has the place of its original. Both are empty otherwise.
  std::string place = {}, copy_of = {};
};

// Reads up to the buffer's size at an offset of the file. Returns 0 at its end.
using Input = std::function<Result<std::size_t>(std::span<std::byte>, std::uint64_t)>;

// Errors: those of the input, and data_loss with the line at fault.
class FileReader {
 public:
  explicit FileReader(Input input) : input_(std::move(input)) {}

  // Returns nullopt after the last record, and only if the whole file is valid.
  Result<std::optional<Record>> next();
  // Reads the rest without looking into its records, which is enough to check the checksum.
  Result<Catalog> skim() &&;
  // REQUIRES: next() has returned nullopt.
  const Catalog& catalog() const { return catalog_; }
  std::uint64_t bytes_read() const { return read_; }

 private:
  // Returns nullopt at the end of the file.
  Result<std::optional<std::string_view>> next_line();
  // Reads on until a record. Returns nullopt after the last line.
  Result<std::optional<std::string_view>> next_record_line();
  Result<void> take_other(std::string_view line);
  Result<void> take_positions(json::Value value);
  Result<void> take_end(json::Value value);
  Error at_line(std::string_view problem) const;

  Input input_;
  std::string buffer_;
  std::size_t taken_ = 0;  // of the buffer
  std::uint64_t read_ = 0, line_ = 0, records_ = 0, section_ = 0;
  objstore::Sha256Stream checksum_;
  bool has_ended_ = false;
  Catalog catalog_;
};

}  // namespace narad::backup
