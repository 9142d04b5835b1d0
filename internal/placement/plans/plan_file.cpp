#include "internal/placement/plans/plan_file.h"

#include <algorithm>
#include <initializer_list>
#include <numeric>
#include <optional>
#include <set>
#include <tuple>

#include "internal/placement/plans/file_text.h"
#include "pkg/base/checksum.h"
#include "pkg/base/quoting.h"
#include "pkg/base/shorten.h"
#include "pkg/base/text.h"
#include "pkg/json/relaxed.h"
#include "pkg/json/text.h"

namespace narad::plans {
namespace {

using json::Kind;
using json::Value;

constexpr std::int64_t kVersion = 1;
constexpr std::size_t kReplicasMax = 128;
constexpr std::size_t kNameBytesMax = 4096;
constexpr std::size_t kUnknownFieldsShown = 5;
constexpr std::string_view kAnyDisk = "any";

// Accepts "any" in either letter case, and with spaces around it.
bool means_any_disk(std::string_view text) {
  while (text.starts_with(' ')) text.remove_prefix(1);
  while (text.ends_with(' ')) text.remove_suffix(1);
  return lower_case(text) == kAnyDisk;
}

// Reads the values of one document, and names the position and the entry in every error.
class Reader {
 public:
  Reader(const json::Document& document, std::vector<std::string>& notices)
      : document_(document), notices_(notices) {}

  Result<std::vector<FileEntry>> entries() {
    const Value root = document_.root();
    if (!root.find("partitions") && root.find("topics")) {
      return fail(root,
                  "this is a list of topics, not a plan; make a plan from it with narad cluster "
                  "plan generate --topics-file FILE");
    }
    NARAD_TRY(const Value list, top_level_list("partitions"));
    std::vector<FileEntry> out;
    out.reserve(list.size());
    for (std::size_t i = 0; i < list.size(); ++i) {
      entry_ = i + 1;
      NARAD_TRY(FileEntry one, entry(list.element(i)));
      out.push_back(std::move(one));
    }
    return out;
  }

  Result<std::vector<std::string>> topics() {
    const Value root = document_.root();
    if (!root.find("topics") && root.find("partitions")) {
      return fail(root, "this is a plan, not a list of topics; see narad cluster plan show FILE");
    }
    NARAD_TRY(const Value list, top_level_list("topics"));
    if (list.size() == 0) return fail(list, R"("topics" is empty)");
    std::vector<std::string> out;
    std::set<std::string> seen;
    for (std::size_t i = 0; i < list.size(); ++i) {
      entry_ = i + 1;
      Value item = list.element(i);
      if (item.is(Kind::object)) {
        NARAD_TRY(check_fields(item, {"topic"}));
        NARAD_TRY(item, required(item, "topic"));
      }
      NARAD_TRY(std::string name, topic_name(item));
      if (seen.insert(name).second) out.push_back(std::move(name));
    }
    return out;
  }

 private:
  Error fail(Value at, std::string_view cause) const {
    const std::string entry = entry_ == 0 ? "" : cat("entry ", entry_, ": ");
    return {Errc::invalid_argument, cat(json::position_of(document_, at), ": ", entry, cause)};
  }

  Error wrong(Value at, std::string_view field, std::string_view wanted) const {
    const bool scalar = !at.is(Kind::array) && !at.is(Kind::object);
    const std::string found = scalar ? printable(shortened(at.raw(), 40, "..."), false)
                                     : std::string(json::describe(at.kind()));
    return fail(at, cat('"', field, "\" must be ", wanted, ", not ", found));
  }

  static std::optional<Value> present(Value object, std::string_view name) {
    const auto value = object.find(name);
    return value && value->is(Kind::null) ? std::nullopt : value;
  }

  Result<Value> required(Value object, std::string_view name) const {
    if (const auto value = present(object, name)) return *value;
    return fail(object, cat('"', name, "\" is missing"));
  }

  // A repeated field is an error. Kafka ignores unknown fields, so they only get a notice.
  Result<void> check_fields(Value object, std::initializer_list<std::string_view> known) {
    for (std::size_t i = 0; i < object.size(); ++i) {
      const json::Member member = object.member(i);
      if (object.unique_size() != object.size() &&
          object.find(member.name)->id() != member.value.id()) {
        return fail(member.value, cat(quoted_name(member.name), " is given twice"));
      }
      if (std::ranges::find(known, member.name) != known.end()) continue;
      if (unknown_.size() < kUnknownFieldsShown && unknown_.insert(member.name).second) {
        notices_.push_back(cat(json::position_of_name(document_, member.value),
                               ": the unknown field ", quoted_name(member.name), " is ignored"));
      }
    }
    return ok();
  }

  // Tools that convert spreadsheets or YAML often put numbers in quotes, or write 3 as 3.0.
  static std::optional<std::uint32_t> whole_number(Value value) {
    std::string_view text = value.is(Kind::string) ? value.as_string() : value.raw();
    if (value.is(Kind::number) && text.ends_with(".0")) text.remove_suffix(2);
    return parse_number<std::uint32_t>(text);
  }

  Result<Value> top_level_list(std::string_view name) {
    const Value root = document_.root();
    if (const auto version = present(root, "version");
        version && whole_number(*version) != kVersion) {
      return wrong(*version, "version", "1, the only version that this release reads");
    }
    NARAD_TRY(check_fields(root, {"version", "computed_from", name}));
    NARAD_TRY(const Value list, required(root, name));
    if (!list.is(Kind::array)) return wrong(list, name, "an array");
    if (list.size() > kFileEntriesMax) return too_many_entries();
    return list;
  }

  Result<std::string> topic_name(Value value) const {
    if (!value.is(Kind::string)) return wrong(value, "topic", "a string");
    if (!validate_topic_name(value.as_string())) {
      return wrong(value, "topic", "a name of 1 to 255 letters, digits, '.', '_' or '-'");
    }
    return std::string(value.as_string());
  }

  Result<std::string> node(Value value, std::string_view field) const {
    if (value.is(Kind::string) && !value.as_string().empty() &&
        value.as_string().size() <= kNameBytesMax) {
      return std::string(value.as_string());
    }
    if (const auto id = whole_number(value)) return cat(*id);
    return wrong(value, field, "a member id or a broker id");
  }

  Result<std::string> disk(std::optional<Value> value, std::string_view field) const {
    if (!value) return std::string();
    if (!value->is(Kind::string) || value->as_string().size() > kNameBytesMax) {
      return wrong(*value, field, R"("any", or the path or id of a disk)");
    }
    return std::string(means_any_disk(value->as_string()) ? "" : value->as_string());
  }

  // Reads one node, or a list of nodes.
  Result<std::vector<FilePlace>> places(Value object, std::string_view node_field,
                                        std::string_view disk_field) const {
    NARAD_TRY(const Value value, required(object, node_field));
    const std::optional<Value> disks = present(object, disk_field);
    if (value.is(Kind::array)) return replicas(value, disks, node_field, disk_field);
    FilePlace out;
    NARAD_TRY(out.node, node(value, node_field));
    NARAD_TRY(out.disk, disk(disks, disk_field));
    return std::vector{std::move(out)};
  }

  Result<std::vector<FilePlace>> replicas(Value list, std::optional<Value> disks,
                                          std::string_view node_field,
                                          std::string_view disk_field) const {
    if (!list.is(Kind::array)) return wrong(list, node_field, "an array, such as [1, 2]");
    if (list.size() == 0 || list.size() > kReplicasMax) {
      return fail(list, cat('"', node_field, "\" must name 1 to ", kReplicasMax, " nodes"));
    }
    if (disks && !disks->is(Kind::array)) return wrong(*disks, disk_field, "an array");
    if (disks && disks->size() != list.size()) {
      return fail(*disks, cat('"', disk_field, "\" must have one item for each of the ",
                              list.size(), " replicas, but it has ", disks->size()));
    }
    std::vector<FilePlace> out;
    out.reserve(list.size());
    for (std::size_t i = 0; i < list.size(); ++i) {
      FilePlace one;
      NARAD_TRY(one.node, node(list.element(i), node_field));
      NARAD_TRY(one.disk, disk(disks ? std::optional(disks->element(i)) : disks, disk_field));
      if (std::ranges::find(out, one.node, &FilePlace::node) != out.end()) {
        return fail(list.element(i),
                    cat('"', node_field, "\" names ", quoted_name(one.node), " twice"));
      }
      out.push_back(std::move(one));
    }
    return out;
  }

  Result<void> read_flag(Value object, std::string_view name, bool& out) const {
    const auto value = present(object, name);
    if (value && !value->is(Kind::boolean)) return wrong(*value, name, "true or false");
    if (value) out = value->as_bool();
    return ok();
  }

  Result<void> read_places(Value object, FileEntry& out) {
    if (const auto list = present(object, "replicas")) {
      if (present(object, "to")) return fail(object, R"(give "to" or "replicas", not both)");
      NARAD_TRY(check_fields(object, {"topic", "partition", "replicas", "log_dirs"}));
      NARAD_TRY(out.to, replicas(*list, present(object, "log_dirs"), "replicas", "log_dirs"));
      out.lists_replicas = true;
      return ok();
    }
    if (!present(object, "to")) return fail(object, R"("to" or "replicas" is missing)");
    NARAD_TRY(check_fields(
        object, {"topic", "partition", "from", "from_disk", "to", "disk", "pin", "was_pinned"}));
    NARAD_TRY(out.to, places(object, "to", "disk"));
    if (present(object, "from")) {
      NARAD_TRY(out.from, places(object, "from", "from_disk"));
    }
    NARAD_TRY(read_flag(object, "was_pinned", out.was_pinned));
    return read_flag(object, "pin", out.pin);
  }

  Result<FileEntry> entry(Value object) {
    if (!object.is(Kind::object)) {
      return fail(object, cat("expected an object, not ", json::describe(object.kind())));
    }
    FileEntry out;
    NARAD_TRY(const Value topic, required(object, "topic"));
    NARAD_TRY(out.partition.topic, topic_name(topic));
    NARAD_TRY(const Value partition, required(object, "partition"));
    const auto number = whole_number(partition);
    if (!number) return wrong(partition, "partition", "a whole number from 0");
    out.partition.partition = PartitionId(*number);
    NARAD_TRY(read_places(object, out));
    line_ += static_cast<std::uint32_t>(std::count(counted_to_, object.raw().data(), '\n'));
    counted_to_ = object.raw().data();
    out.line = line_;
    return out;
  }

  const json::Document& document_;
  std::vector<std::string>& notices_;
  std::set<std::string_view> unknown_;
  std::size_t entry_ = 0;  // the entry that is being read, from 1; 0 outside the entries
  const char* counted_to_ = document_.text().data();
  std::uint32_t line_ = 1;  // the line of `counted_to_`
};

// The record is only informative, so a field of the wrong type is left empty.
ComputedFrom read_computed_from(Value root) {
  ComputedFrom out;
  const auto object = root.find("computed_from");
  if (!object || !object->is(Kind::object)) return out;
  const auto text = [&](std::string_view name) {
    const auto value = object->find(name);
    return std::string(value && value->is(Kind::string) ? value->as_string() : "");
  };
  out.cluster_id = text("cluster_id");
  out.time = text("time");
  if (const auto index = object->find("index"); index && index->is(Kind::number)) {
    out.index = RaftIndex(index->as_uint64().value_or(0));
  }
  return out;
}

// Returns the indexes of the entries in the order of their partitions.
std::vector<std::size_t> sorted_indexes(const std::vector<FileEntry>& entries) {
  std::vector<std::size_t> order(entries.size());
  std::iota(order.begin(), order.end(), std::size_t{0});
  std::ranges::sort(order, [&](std::size_t a, std::size_t b) {
    return std::tie(entries[a].partition, a) < std::tie(entries[b].partition, b);
  });
  return order;
}

std::string written_list(const std::vector<FilePlace>& places, bool disks) {
  std::string out;
  for (const FilePlace& place : places) {
    if (!out.empty()) out += ", ";
    if (disks) {
      out += json::quote(place.disk.empty() ? kAnyDisk : place.disk);
      continue;
    }
    const auto id = parse_number<std::uint32_t>(place.node);
    out += id && cat(*id) == place.node ? place.node : json::quote(place.node);
  }
  return cat('[', out, ']');
}

std::string written_entry(const FileEntry& entry) {
  std::string out = cat(R"({"topic": )", json::quote(entry.partition.topic), R"(, "partition": )",
                        entry.partition.partition);
  const auto add = [&](std::string_view name, std::string_view value) {
    out += cat(", \"", name, "\": ", value);
  };
  if (entry.lists_replicas) {
    add("replicas", written_list(entry.to, false));
    add("log_dirs", written_list(entry.to, true));
    return out + '}';
  }
  const auto written = [](const std::vector<FilePlace>& places, bool disks) {
    if (places.size() > 1) return written_list(places, disks);
    const FilePlace& only = places.front();
    return json::quote(!disks ? only.node : only.disk.empty() ? kAnyDisk : only.disk);
  };
  if (!entry.from.empty()) add("from", written(entry.from, false));
  if (std::ranges::any_of(entry.from, [](const FilePlace& place) { return !place.disk.empty(); })) {
    add("from_disk", written(entry.from, true));
  }
  add("to", written(entry.to, false));
  add("disk", written(entry.to, true));
  if (!entry.pin) add("pin", "false");
  if (entry.was_pinned) add("was_pinned", "true");
  return out + '}';
}

}  // namespace

Result<PlanFile> read_plan_file(std::string bytes) {
  NARAD_TRY(const FileJson found, find_json(std::move(bytes)));
  PlanFile file;
  if (!found.notice.empty()) file.notices.push_back(found.notice);
  NARAD_TRY(file.entries, Reader(found.plan, file.notices).entries());
  file.computed_from = read_computed_from(found.plan.root());
  const auto partition_of = [&](std::size_t i) -> const TopicPartition& {
    return file.entries[i].partition;
  };
  const std::vector<std::size_t> order = sorted_indexes(file.entries);
  if (const auto twice = std::ranges::adjacent_find(order, {}, partition_of);
      twice != order.end()) {
    return Error(Errc::invalid_argument,
                 cat(describe_entry(file, twice[1]), ": this partition is also in entry ",
                     *twice + 1, " (line ", file.entries[*twice].line, "); keep only one of them"));
  }
  if (!found.current) return file;
  NARAD_TRY(std::vector<FileEntry> current, Reader(*found.current, file.notices).entries());
  for (FileEntry& was : current) {
    const auto at = std::ranges::lower_bound(order, was.partition, {}, partition_of);
    if (at != order.end() && partition_of(*at) == was.partition) {
      file.entries[*at].from = std::move(was.to);
    }
  }
  return file;
}

Result<TopicsFile> read_topics_file(std::string bytes) {
  NARAD_TRY(const FileJson found, find_json(std::move(bytes)));
  TopicsFile file;
  NARAD_TRY(file.topics, Reader(found.plan, file.notices).topics());
  return file;
}

std::string write_plan_file(const PlanFile& file) {
  std::string out = cat("{\n  \"version\": ", kVersion, ",\n");
  if (const ComputedFrom& state = file.computed_from; state != ComputedFrom{}) {
    out += cat(R"(  "computed_from": {"cluster_id": )", json::quote(state.cluster_id),
               R"(, "index": )", state.index, R"(, "time": )", json::quote(state.time), "},\n");
  }
  out += R"(  "partitions": [)";
  std::string_view separator = "\n    ";
  for (const FileEntry& entry : file.entries) {
    out += cat(separator, written_entry(entry));
    separator = ",\n    ";
  }
  return out + (file.entries.empty() ? "]\n}\n" : "\n  ]\n}\n");
}

std::uint64_t digest_of(const PlanFile& file) {
  std::uint64_t sum = 0;
  std::string text;
  for (const FileEntry& entry : file.entries) {
    text = entry.partition.topic;
    for (const FilePlace& place : entry.to) text += cat('\0', place.node, '\0', place.disk);
    sum += xxh3(as_bytes(text), entry.partition.partition.value());
  }
  return sum == 0 ? 1 : sum;
}

std::optional<PlanFile> reversed(const PlanFile& file) {
  PlanFile out;
  out.entries = file.entries;
  for (FileEntry& entry : out.entries) {
    if (entry.from.empty()) return std::nullopt;
    std::swap(entry.from, entry.to);
    std::swap(entry.pin, entry.was_pinned);
  }
  return out;
}

std::string describe_entry(const PlanFile& file, std::size_t index) {
  const FileEntry& entry = file.entries[index];
  return cat("entry ", index + 1, " (", to_string(entry.partition), ", line ", entry.line, ')');
}

std::string quoted_name(std::string_view text) {
  return cat('"', printable(shortened(text, 100, "..."), false), '"');
}

}  // namespace narad::plans
