#include "internal/placement/plans/file_text.h"

#include <algorithm>
#include <cstdint>
#include <string_view>
#include <vector>

#include "pkg/base/text.h"
#include "pkg/base/text_file.h"
#include "pkg/json/relaxed.h"

namespace narad::plans {
namespace {

constexpr std::size_t kNone = std::string_view::npos;
constexpr std::size_t kDepthMax = 16;
// Bounds the memory of the parsed tree. An entry with three replicas has 11 values.
constexpr std::size_t kValuesMax = 24 * kFileEntriesMax;
constexpr std::size_t kObjectsMax = 16;

constexpr std::string_view kCurrentHeading = "Current partition replica assignment";
constexpr std::string_view kProposedHeading = "Proposed partition reassignment configuration";
constexpr std::string_view kRollbackHint = "option during rollback";

Error error_at(std::string_view text, std::size_t offset, std::string_view cause) {
  const auto line = 1 + std::ranges::count(text.substr(0, offset), '\n');
  return {Errc::invalid_argument, cat("line ", line, ": ", cause)};
}

std::size_t end_of_line(std::string_view text, std::size_t at) {
  return std::min(text.find_first_of("\r\n", at), text.size());
}

std::size_t end_of_block_comment(std::string_view text, std::size_t at) {
  const std::size_t close = text.find("*/", at + 2);
  return close == kNone ? text.size() : close + 2;
}

std::size_t end_of_string(std::string_view text, std::size_t open) {
  for (std::size_t at = open + 1; at < text.size(); ++at) {
    if (text[at] == '"' || text[at] == '\n') return at + 1;
    if (text[at] == '\\') ++at;
  }
  return text.size();
}

// Returns the end of the object that opens at `at`, or the end of the text if it is not closed.
// Replaces # comments with spaces, because json::parse_relaxed() does not accept them.
Result<std::size_t> scan_object(std::string& text, std::size_t at) {
  std::size_t depth = 0, entries = 0, values = 0;
  while (at < text.size()) {
    const char c = text[at];
    std::size_t next = at + 1;
    if (c == '"') {
      next = end_of_string(text, at);
    } else if (c == '{' || c == '[') {
      if (++depth == 3 && ++entries > kFileEntriesMax) return too_many_entries();
    } else if (c == '}' || c == ']') {
      if (--depth == 0) return next;
    } else if (c == '/' && text[next] == '/') {
      next = end_of_line(text, at);
    } else if (c == '/' && text[next] == '*') {
      next = end_of_block_comment(text, at);
    } else if (c == '#') {
      next = end_of_line(text, at);
      std::fill_n(text.data() + at, next - at, ' ');
    }
    if ((c == ',' || c == '[' || c == '{') && ++values > kValuesMax) {
      return Error(Errc::too_large, cat("the file has more than ", kValuesMax,
                                        " values; split it into several plans"));
    }
    at = next;
  }
  return text.size();
}

enum class Heading : std::uint8_t { none, current, proposed };

struct Object {
  std::size_t begin = 0, end = 0;
  Heading heading = Heading::none;  // the last one since the previous object
};

// The top level of a file: JSON objects, and the lines around them.
struct Outline {
  std::vector<Object> objects;
  std::size_t other_text = kNone;  // the first line that is not a comment or a heading
  bool for_rollback = false;       // the output of --execute, which prints the old assignment
};

// Reads the line at `at`, which is outside every object. Returns where to continue.
std::size_t read_line(std::string_view text, std::size_t at, Heading& heading, Outline& outline) {
  const std::size_t end = end_of_line(text, at);
  const std::string_view line = text.substr(at, end - at);
  const bool comment = line.starts_with("//") || line.starts_with('#');
  const bool proposed = line.find(kProposedHeading) != kNone;
  if (proposed || (!comment && line.find(kCurrentHeading) != kNone)) {
    heading = proposed ? Heading::proposed : Heading::current;
    // Some ways of copying join the heading and its JSON into one line.
    const std::size_t open =
        line.find('{', line.find(proposed ? kProposedHeading : kCurrentHeading));
    return comment || open == kNone ? end : at + open;
  }
  if (line.find(kRollbackHint) != kNone) outline.for_rollback = true;
  if (!comment) outline.other_text = std::min(outline.other_text, at);
  return end;
}

Result<Outline> outline_of(std::string& text) {
  Outline outline;
  Heading heading = Heading::none;
  for (std::size_t at = 0; (at = text.find_first_not_of(" \t\r\n", at)) != kNone;) {
    const std::string_view rest = std::string_view(text).substr(at);
    if (rest.starts_with('{')) {
      if (outline.objects.size() == kObjectsMax) break;
      NARAD_TRY(const std::size_t end, scan_object(text, at));
      outline.objects.push_back({at, end, heading});
      heading = Heading::none;
      at = end;
    } else if (rest.starts_with("/*")) {
      at = end_of_block_comment(text, at);
    } else {
      at = read_line(text, at, heading, outline);
    }
  }
  return outline;
}

// Parses one object, preceded by as much white space as keeps its line and column.
Result<json::Document> parse_object(std::string_view text, const Object& object) {
  if (object.begin == 0) return json::parse_relaxed(text.substr(0, object.end), kDepthMax);
  const std::string_view before = text.substr(0, object.begin);
  std::string padded(static_cast<std::size_t>(std::ranges::count(before, '\n')), '\n');
  padded.append(before.size() - (before.rfind('\n') + 1), ' ');
  padded += text.substr(object.begin, object.end - object.begin);
  return json::parse_relaxed(padded, kDepthMax);
}

Result<FileJson> take_proposal(std::string_view text, const Outline& outline) {
  const Object *proposed = nullptr, *current = nullptr;
  for (const Object& object : outline.objects) {
    if (object.heading == Heading::current && proposed == nullptr) current = &object;
    if (object.heading != Heading::proposed) continue;
    if (proposed != nullptr) {
      return error_at(text, object.begin, "this is a second proposal; keep only one in the file");
    }
    proposed = &object;
  }
  NARAD_TRY(json::Document plan, parse_object(text, *proposed));
  FileJson out{std::move(plan), std::nullopt,
               "the file is the output of kafka-reassign-partitions.sh --generate; its proposed "
               "assignment is used"};
  if (current != nullptr) {
    NARAD_TRY(out.current, parse_object(text, *current));
  }
  return out;
}

}  // namespace

Error too_many_bytes() {
  return {Errc::too_large, "the file is larger than 256 MiB; split it into several plans"};
}

Error too_many_entries() {
  return {Errc::too_large, "the file has more than 1,000,000 entries; split it into several plans"};
}

Result<FileJson> find_json(std::string bytes) {
  if (bytes.size() > kFileBytesMax) return too_many_bytes();
  NARAD_TRY(const std::string_view decoded, text_of_file(bytes));
  std::string text = std::move(bytes.erase(0, bytes.size() - decoded.size()));
  NARAD_TRY(const Outline outline, outline_of(text));
  if (outline.objects.empty()) {
    if (outline.other_text == kNone) return Error(Errc::invalid_argument, "the file has no plan");
    return error_at(text, outline.other_text,
                    R"(expected a JSON object, such as {"version": 1, "partitions": [...]})");
  }
  if (std::ranges::count(outline.objects, Heading::proposed, &Object::heading) > 0) {
    return take_proposal(text, outline);
  }
  const Object& first = outline.objects.front();
  if (first.heading == Heading::none && outline.other_text < first.begin) {
    return error_at(text, outline.other_text,
                    "expected JSON that starts with '{'; remove this line, or start it with //");
  }
  NARAD_TRY(json::Document plan, parse_object(text, first));
  FileJson out{std::move(plan), std::nullopt, {}};
  if (outline.objects.size() > 1 && outline.objects[1].begin < outline.other_text) {
    return error_at(text, outline.objects[1].begin,
                    "a second JSON object starts here; keep only one in the file");
  }
  if (first.heading == Heading::current) {
    if (!outline.for_rollback || outline.objects.size() > 1) {
      return error_at(text, first.begin,
                      cat("the file has Kafka's current assignment but no \"", kProposedHeading,
                          "\"; paste the proposal too, or keep only the JSON that you want"));
    }
    out.notice =
        "the file is the output of kafka-reassign-partitions.sh --execute; the assignment that it "
        "saved for a rollback is used";
  } else if (outline.other_text != kNone) {
    return error_at(text, outline.other_text,
                    "there is more text after the end of the JSON object");
  }
  return out;
}

}  // namespace narad::plans
