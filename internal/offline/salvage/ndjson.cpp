#include "internal/offline/salvage/ndjson.h"

#include <algorithm>

#include "internal/core/model/messages/message.h"
#include "internal/messages/formats/header_formats.h"
#include "internal/messages/formats/message_json.h"
#include "internal/offline/salvage/identity.h"
#include "pkg/base/text.h"
#include "pkg/json/text.h"
#include "pkg/json/writer.h"

namespace narad::salvage {
namespace {

constexpr int kPartialNamesMax = 1000;

// The batch parser strips the white space around a JSON value, unquotes a string, and counts the
// line's own object as one level of nesting.
bool survives_as_json(std::string_view payload) {
  const auto is_space = [](char c) { return c == ' ' || c == '\t'; };
  return !payload.empty() && payload.front() != '"' && !is_space(payload.front()) &&
         !is_space(payload.back()) && payload.find_first_of("\r\n") == payload.npos &&
         json::check(payload, json::kPayloadDepthMax - 1).has_value();
}

// Other control characters would take six bytes each in a JSON string.
bool is_text(std::string_view payload) {
  const auto is_control = [](unsigned char c) {
    return c < ' ' && c != '\n' && c != '\r' && c != '\t';
  };
  return std::ranges::none_of(payload, is_control) && is_utf8(payload);
}

Result<void> require_unused(FileSystem& fs, const std::string& path) {
  const auto stat = fs.stat_link(path);
  if (stat) return Error(Errc::exists, cat(path, " already exists; name a new file, or remove it"));
  if (stat.error().code() != Errc::not_found) return stat.error();
  return ok();
}

}  // namespace

void write_value(json::Writer& object, std::string_view payload) {
  if (survives_as_json(payload)) {
    object.key("value").raw(payload);
  } else if (is_text(payload)) {
    object.member("value", payload);
  } else {
    object.member("value_base64", to_base64(as_bytes(payload)));
  }
}

Result<std::string> batch_line(const Record& record, UnixMillis now) {
  if (record.payload.size() > kMessageBytesMax) {
    return Error(Errc::too_large, cat("its payload has ", record.payload.size(),
                                      " bytes, and the limit is ", kMessageBytesMax));
  }
  if (record.payload.empty()) return Error(Errc::invalid_argument, "its payload is empty");
  if (record.key.size() > kKeyBytesMax) {
    return Error(Errc::invalid_argument,
                 cat("its key has ", record.key.size(), " bytes, and the limit is ", kKeyBytesMax));
  }
  json::Writer line;
  line.begin_object();
  // The format of these lines has an empty key as `key_base64` too.
  if (!record.key.empty() && is_utf8(record.key)) {
    line.member("key", record.key);
  } else {
    line.member("key_base64", to_base64(as_bytes(record.key)));
  }
  write_value(line, record.payload);
  if (!record.id.empty()) line.member("id", narad::to_string(record.id));
  if (!record.deduplication_id.empty()) line.member("deduplication_id", record.deduplication_id);
  const MessageAttributes attributes = decode_attributes(record.attributes);
  if (!attributes.headers.empty()) {
    std::string object;
    formats::append_json_headers(object, attributes.headers);
    line.key("headers").raw(object);
  }
  if (!attributes.origins.empty()) {
    line.key("dead_letter").begin_array();
    for (const DeadLetterOrigin& origin : attributes.origins)
      line.raw(formats::dead_letter_json(origin));
    line.end_array();
  }
  if (const auto delay = delay_left(record, now); delay.count() > 0)
    line.member("delay_ms", delay.count());
  return line.end_object().take() + '\n';
}

Result<std::unique_ptr<OutputFile>> OutputFile::create(FileSystem& fs, std::string path) {
  NARAD_TRY(require_unused(fs, path));
  std::unique_ptr<OutputFile> out(new OutputFile(fs, std::move(path)));
  // A run that was killed leaves its partial file, and another run may be writing to one.
  for (int n = 0;; ++n) {
    std::string partial = cat(out->path_, ".partial", n == 0 ? "" : cat(".", n));
    auto file = fs.open(partial, OpenMode::create_new);
    if (file) {
      out->file_ = std::move(file).value();
      out->partial_ = std::move(partial);
      return out;
    }
    if (file.error().code() != Errc::exists || n == kPartialNamesMax) return file.error();
  }
}

OutputFile::~OutputFile() {
  file_.reset();
  // Proof: this object created the file, and the source still has every record in it.
  if (!partial_.empty()) (void)fs_.remove(partial_);
}

Result<void> OutputFile::append(std::string_view text) {
  NARAD_TRY(write_all(*file_, as_bytes(text), bytes_));
  bytes_ += text.size();
  return ok();
}

Result<void> OutputFile::finish() {
  NARAD_TRY(file_->sync());
  NARAD_TRY(require_unused(fs_, path_));
  NARAD_TRY(fs_.rename(partial_, path_));
  partial_.clear();
  return fs_.sync_dir(parent_path(path_));
}

}  // namespace narad::salvage
