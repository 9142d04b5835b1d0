#include "cmd/narad/work/job_description.h"

#include <algorithm>

#include "pkg/base/quoting.h"
#include "pkg/base/text.h"
#include "pkg/json/writer.h"

namespace narad::cli::work {
namespace {

constexpr std::size_t kKeyVariableBytesMax = 1024;

bool is_printable_text(std::string_view text) { return printable(text, false) == text; }

// HTTP drops the spaces around a value.
bool fits_field(std::string_view value) {
  return is_printable_text(value) && !value.starts_with(' ') && !value.ends_with(' ');
}

}  // namespace

std::vector<std::string> job_variables(const client::Received& message) {
  std::vector<std::string> variables{cat(kJobVariablePrefix, "ID=", message.id.text()),
                                     cat(kJobVariablePrefix, "TOPIC=", message.topic),
                                     cat(kJobVariablePrefix, "DELIVERY=", message.delivery_count)};
  const std::string& key = message.key;
  if (!key.empty() && key.size() <= kKeyVariableBytesMax && is_printable_text(key))
    variables.push_back(cat(kJobVariablePrefix, "KEY=", key));
  return variables;
}

std::string job_file_text(const client::Received& message) {
  json::Writer w;
  w.begin_object().member("id", message.id.text()).member("topic", message.topic);
  w.member("partition", message.partition).member("offset", message.offset);
  w.member("timestamp", message.timestamp_s).member("delivery_count", message.delivery_count);
  if (!is_utf8(message.key)) {
    w.member("key", to_base64(as_bytes(message.key))).member("key_encoding", "base64");
  } else if (!message.key.empty()) {
    w.member("key", message.key);
  }
  client::write_headers(w.key("headers"), message.headers);
  if (message.dead_letter) client::write_dead_letter(w.key("dead_letter"), *message.dead_letter);
  return w.end_object().take() + '\n';
}

Result<http::Headers> job_fields(const client::Received& message) {
  std::size_t bytes = 0;
  for (const client::Header& header : message.headers)
    bytes += header.name.size() + header.value.size();
  if (std::max(bytes, message.key.size()) > client::kMessageHeadersBytesMax)
    return Error(Errc::too_large, "its key or its headers exceed the 32 KiB that --post can send");
  http::Headers fields;
  const auto add = [&fields](std::string_view name, std::string_view value, bool is_binary) {
    if (is_binary || !fits_field(value)) {
      fields.add(cat("X-Narad-Binary-", name), to_base64(as_bytes(value)));
    } else {
      fields.add(cat("X-Narad-", name), value);
    }
  };
  fields.add("X-Narad-Message-Id", message.id.text());
  fields.add("X-Narad-Topic", message.topic);
  fields.add("X-Narad-Delivery-Count", cat(message.delivery_count));
  if (!message.key.empty()) add("Key", message.key, false);
  for (const client::Header& header : message.headers) {
    add(cat("Header-", header.name), header.value, header.binary);
    if (header.name == "traceparent" && !header.binary && fits_field(header.value))
      fields.add(header.name, header.value);
  }
  return fields;
}

}  // namespace narad::cli::work
