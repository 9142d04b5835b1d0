#include "internal/operations/backup/backup_file.h"

#include <algorithm>
#include <utility>

#include "internal/messages/formats/backup_json.h"
#include "pkg/base/text.h"
#include "pkg/json/fields.h"
#include "pkg/json/table.h"

namespace narad::backup {
namespace {

constexpr std::string_view kFirstLineStart = R"({"narad_backup":)";
constexpr std::string_view kRecordLineStart = R"({"topic":)";
constexpr std::string_view kLastLineStart = R"({"end":)";
constexpr std::size_t kNumbersOfLineMax = 20'000;  // of each list of positions
constexpr std::size_t kReadBytes = 1U << 20U;
constexpr std::size_t kListedMax = 1000;  // of what is missing, and of deleted topics
// Any later time is damage, and would overflow in sums.
constexpr std::int64_t kTimeMax = std::int64_t{1} << 50U;

bool is_time(UnixMillis time) { return time.value() >= 0 && time.value() < kTimeMax; }

struct PositionsLine {
  std::uint64_t number = 0;
  Section section;
};

void describe_positions_line(PositionsLine& line, json::Table& t) {
  t("section", line.number);
  t("topic", line.section.source.topic);
  t("partition", line.section.source.partition);
  formats::describe_positions(line.section.positions, t);
}

void describe_end(Catalog& catalog, json::Table& t) {
  bool is_complete = catalog.missing.empty();
  t("complete", is_complete);
  t.optional("missing", catalog.missing);
  t.check(is_complete == catalog.missing.empty(), "complete", "contradicts missing");
  t.optional("deleted", catalog.deleted);
  t("ended_at_ms", catalog.ended);
  t("records", catalog.records);
}

template <class T>
std::vector<T> slice(const std::vector<T>& all, std::size_t from) {
  const std::span rest = std::span(all).subspan(std::min(from, all.size()));
  const std::span part = rest.first(std::min(rest.size(), kNumbersOfLineMax));
  return {part.begin(), part.end()};
}

// Returns false if the result would not ascend.
bool extend(std::vector<Offset>& all, const std::vector<Offset>& more) {
  if (!all.empty() && !more.empty() && more.front() <= all.back()) return false;
  all.insert(all.end(), more.begin(), more.end());
  return true;
}

void shorten(std::vector<std::string>& list) {
  if (list.size() <= kListedMax) return;
  const std::size_t more = list.size() - kListedMax + 1;
  list.resize(kListedMax);
  list.back() = cat("and ", more, " more");
}

}  // namespace

// ---- writing -----------------------------------------------------------------------------------

Result<void> FileWriter::write(std::string_view text) {
  checksum_.add(as_bytes(text));
  bytes_ += text.size();
  return output_(text);
}

Result<void> FileWriter::begin(UnixMillis now) {
  return write(cat(kFirstLineStart, kFileVersion, R"(,"started_at_ms":)", now, "}\n"));
}

Result<void> FileWriter::add_records(std::uint64_t section, std::string_view lines,
                                     std::uint64_t records) {
  records_ += records;
  NARAD_TRY(write(cat(R"({"section":)", section, "}\n")));
  return write(lines);
}

Result<void> FileWriter::write_positions(std::uint64_t number, const Section& section) {
  const PartitionPositions& all = section.positions;
  for (std::size_t at = 0; at == 0 || at < std::max(all.settled.size(), all.due.size());
       at += kNumbersOfLineMax) {
    PositionsLine line{number, {section.source, {}}};
    line.section.positions = {slice(all.settled, at), slice(all.rescheduled, at),
                              slice(all.due, at), all.children};
    NARAD_TRY(write(cat(R"({"positions":)", json::encode(line, describe_positions_line), "}\n")));
  }
  return ok();
}

Result<void> FileWriter::finish(Catalog& catalog) {
  for (const auto& [name, topic] : catalog.definitions.topics) {
    NARAD_TRY(write(
        cat(R"({"definition":)", topic.json, topic.paused ? R"(,"paused":true)" : "", "}\n")));
  }
  for (const auto& [name, user] : catalog.definitions.users) {
    NARAD_TRY(write(cat(R"({"user":)", user, "}\n")));
  }
  for (const auto& [number, section] : catalog.sections) {
    NARAD_TRY(write_positions(number, section));
  }
  catalog.records = records_;
  shorten(catalog.missing);
  shorten(catalog.deleted);
  NARAD_TRY(write(cat(kLastLineStart, json::encode(catalog, describe_end), R"(,"sha256":")")));
  catalog.sha256 = objstore::to_hex(checksum_.digest());
  NARAD_TRY(write(catalog.sha256 + "\"}\n"));
  catalog.bytes = bytes_;
  return ok();
}

// ---- reading -----------------------------------------------------------------------------------

Error FileReader::at_line(std::string_view problem) const {
  return Error(Errc::data_loss,
               cat("line ", line_, " is damaged (", problem, "): use another backup"));
}

Result<std::optional<std::string_view>> FileReader::next_line() {
  ++line_;
  for (std::size_t searched = taken_;;) {
    const std::size_t end = std::min(buffer_.find('\n', searched), buffer_.size());
    if (end - taken_ > kLineBytesMax) return at_line("it has more than 16 MiB");
    if (end < buffer_.size()) {
      const std::size_t begin = std::exchange(taken_, end + 1);
      return std::optional(std::string_view(buffer_).substr(begin, taken_ - begin));
    }
    buffer_.erase(0, std::exchange(taken_, 0));
    searched = buffer_.size();
    buffer_.resize(searched + std::clamp<std::size_t>(read_, 4096, kReadBytes));
    const auto read = input_(std::as_writable_bytes(std::span(buffer_).subspan(searched)), read_);
    buffer_.resize(searched + (read ? read.value() : 0));
    NARAD_TRY(read);
    if (read.value() == 0) return std::optional<std::string_view>();
    read_ += read.value();
  }
}

Result<std::optional<std::string_view>> FileReader::next_record_line() {
  for (;;) {
    const auto line = next_line();
    if (line_ == 1 && (line || line.error().code() == Errc::data_loss) &&
        !buffer_.starts_with(kFirstLineStart)) {
      return Error(Errc::data_loss,
                   "it is not a file of narad cluster backup; decompress or decrypt it first if "
                   "necessary");
    }
    NARAD_TRY(line);
    if (has_ended_ && (line.value() || !buffer_.empty()))
      return at_line("it follows the last line");
    if (has_ended_) return line;
    if (!line.value()) {
      return Error(
          Errc::data_loss,
          "it lacks its last line, so it was cut or its backup failed: use another backup");
    }
    const std::string_view text = *line.value();
    if (text.starts_with(kRecordLineStart)) {
      if (section_ == 0) return at_line("the record has no section");
      checksum_.add(as_bytes(text));
      ++records_;
      return line;
    }
    NARAD_TRY(take_other(text));
  }
}

Result<void> FileReader::take_other(std::string_view line) {
  // The checksum covers everything before its own digits.
  constexpr std::size_t kUncovered = 64 + 3;
  const bool is_last = line.starts_with(kLastLineStart) && line.size() > kUncovered;
  checksum_.add(as_bytes(line.substr(0, line.size() - (is_last ? kUncovered : 0))));
  const auto parsed = json::Document::parse(std::string(line), kNestingMax);
  if (!parsed) return at_line(parsed.error().text());
  json::Fields fields(parsed.value().root());
  if (line_ == 1) {
    std::uint64_t version = 0;
    if (fields.field("narad_backup", version).ok() && version != kFileVersion) {
      return Error(Errc::data_loss, cat("it has version ", version, ", and this release reads ",
                                        kFileVersion, ": use the release that has written it"));
    }
    if (fields.field("started_at_ms", catalog_.started).ok() && !is_time(catalog_.started))
      fields.fail("started_at_ms", "is out of range");
  } else if (is_last) {
    catalog_.sha256 = objstore::to_hex(checksum_.digest());
    if (!line.ends_with(cat(R"("sha256":")", catalog_.sha256, "\"}\n"))) {
      return Error(Errc::data_loss,
                   "its SHA-256 does not match, so it was changed or damaged: use another backup");
    }
    fields.object("end", [&](json::Value value) { return take_end(value); });
  } else if (fields.has("section")) {
    fields.field("section", section_);
  } else if (fields.has("definition")) {
    fields.object("definition", [&](json::Value value) -> Result<void> {
      NARAD_TRY(TopicEntry * topic, add_topic(catalog_.definitions, value));
      if (fields.has("paused")) fields.field("paused", topic->paused);
      return ok();
    });
  } else if (fields.has("user")) {
    fields.object("user", [&](json::Value value) { return add_user(catalog_.definitions, value); });
  } else {
    fields.object("positions", [&](json::Value value) { return take_positions(value); });
  }
  return fields.ok() ? Result<void>(ok()) : at_line(fields.problem());
}

Result<void> FileReader::take_positions(json::Value value) {
  PositionsLine line;
  const std::string problem =
      json::Table::read(value, {}, [&](json::Table& t) { describe_positions_line(line, t); });
  if (!problem.empty()) return bad_input(problem);
  const PartitionPositions& more = line.section.positions;
  const auto& topics = catalog_.definitions.topics;
  const auto is_defined = [&](const ChildPosition& link) { return topics.contains(link.child); };
  if (!topics.contains(line.section.source.topic) ||
      !std::ranges::all_of(more.children, is_defined))
    return bad_input("it names a topic that has no definition");
  if (!std::ranges::all_of(more.due, is_time)) return bad_input("a due time is out of range");
  Section& section = catalog_.sections[line.number];
  section.source = line.section.source;
  PartitionPositions& all = section.positions;
  if (!extend(all.settled, more.settled) || !extend(all.rescheduled, more.rescheduled))
    return bad_input("the offsets do not ascend");
  all.due.insert(all.due.end(), more.due.begin(), more.due.end());
  all.children = more.children;
  return ok();
}

Result<void> FileReader::take_end(json::Value value) {
  const std::string problem =
      json::Table::read(value, {}, [&](json::Table& t) { describe_end(catalog_, t); });
  if (!problem.empty()) return bad_input(problem);
  if (catalog_.records != records_) return bad_input(cat("the file has ", records_, " records"));
  catalog_.bytes = read_;
  has_ended_ = true;
  return ok();
}

Result<std::optional<Record>> FileReader::next() {
  NARAD_TRY(const std::optional<std::string_view> line, next_record_line());
  if (!line) return std::optional<Record>();
  const std::size_t at = line->find(formats::kBackupMessageMember);
  if (at == std::string_view::npos || !line->ends_with("}}\n")) return at_line("it has no message");
  Record record;
  record.section = section_;
  record.message = line->substr(at + formats::kBackupMessageMember.size());
  record.message.remove_suffix(2);
  if (!record.message.starts_with("{\"")) return at_line("it has no message");
  if (const auto valid = json::check(record.message, kNestingMax); !valid)
    return at_line(valid.error().text());
  const auto head = json::Document::parse(cat(line->substr(0, at), '}'), 1);
  if (!head) return at_line(head.error().text());
  json::Fields fields(head.value().root());
  fields.field("offset", record.offset).field("committed_at_ms", record.committed);
  fields.field("due_at_ms", record.due);
  if (fields.has("returned")) fields.field("returned", record.returned);
  if (fields.has("place")) fields.field("place", record.place);
  if (fields.has("copy_of")) fields.field("copy_of", record.copy_of);
  if (!fields.ok()) return at_line(fields.problem());
  if (!is_time(record.committed) || !is_time(record.due.value_or(record.committed)))
    return at_line("a time is out of range");
  return std::optional(record);
}

Result<Catalog> FileReader::skim() && {
  for (;;) {
    NARAD_TRY(const std::optional<std::string_view> line, next_record_line());
    if (!line) return std::move(catalog_);
  }
}

}  // namespace narad::backup
