#include "internal/frontend/sqs/parameters.h"

#include <algorithm>

#include "internal/core/model/names.h"
#include "internal/frontend/sqs/faults.h"
#include "pkg/base/shorten.h"
#include "pkg/base/text.h"
#include "pkg/json/text.h"

namespace narad::sqs {
namespace {

Error wrong_kind(std::string_view name, json::Value found, json::Kind wanted) {
  return fault(Fault::invalid_parameter_value,
               cat("The parameter ", name, " has ", describe(found.kind()), " where ",
                   describe(wanted), " is expected."));
}

}  // namespace

Result<json::Document> parse_request_body(std::string body) {
  auto document = json::Document::parse(body.empty() ? "{}" : std::move(body), json::kBodyDepthMax);
  if (document && document.value().root().is(json::Kind::object)) return document;
  const std::string problem = document ? "it is not an object" : document.error().text();
  // SDKs write half of a surrogate pair in a message as an escape.
  const bool bad_character = !document && document.error().has(json::kLoneSurrogate);
  return fault(bad_character ? Fault::invalid_message_contents : Fault::malformed_input,
               cat("The request's JSON is invalid: ", problem, '.'));
}

Result<std::optional<json::Value>> Parameters::find(std::string_view name, json::Kind kind) const {
  const std::optional<json::Value> value = object_.find(name);
  if (!value || value->is(json::Kind::null)) return std::optional<json::Value>();
  if (!value->is(kind)) return wrong_kind(name, *value, kind);
  return value;
}

Result<std::string_view> Parameters::text(std::string_view name) const {
  NARAD_TRY(const auto value, find(name, json::Kind::string));
  return value ? value->as_string() : std::string_view();
}

Result<std::string_view> Parameters::required_text(std::string_view name) const {
  NARAD_TRY(const std::string_view value, text(name));
  if (value.empty()) return missing_parameter(name);
  return value;
}

Result<std::optional<std::int64_t>> Parameters::number(std::string_view name, Range range) const {
  NARAD_TRY(const auto value, find(name, json::Kind::number));
  const std::optional<std::int64_t> n = value ? value->as_int64() : std::nullopt;
  if (!value || (n && *n >= range.least && *n <= range.most)) return n;
  return invalid_parameter(
      name, value->raw(),
      cat("Must be between ", range.least, " and ", range.most, ", if provided"));
}

Result<std::vector<std::string_view>> Parameters::texts(std::string_view name) const {
  NARAD_TRY(const auto list, find(name, json::Kind::array));
  std::vector<std::string_view> out;
  for (std::size_t i = 0; list && i < list->size(); ++i) {
    const json::Value item = list->element(i);
    if (!item.is(json::Kind::string)) return wrong_kind(name, item, json::Kind::string);
    out.push_back(item.as_string());
  }
  return out;
}

Result<TextMap> Parameters::text_map(std::string_view name) const {
  NARAD_TRY(const auto object, find(name, json::Kind::object));
  TextMap out;
  for (std::size_t i = 0; object && i < object->unique_size(); ++i) {
    const auto [key, value] = object->unique_member(i);
    if (!value.is(json::Kind::string)) return wrong_kind(name, value, json::Kind::string);
    out.emplace(key, value.as_string());
  }
  return out;
}

Result<void> Parameters::refuse_others(std::initializer_list<std::string_view> known) const {
  for (std::size_t i = 0; i < object_.size(); ++i) {
    const auto [name, value] = object_.member(i);
    if (value.is(json::Kind::null) || std::ranges::count(known, name) > 0) continue;
    return bad_input(
        cat("This action has no parameter ", shortened(name, 80, "..."), ". Nothing was changed."));
  }
  return ok();
}

Result<std::vector<BatchEntry>> Parameters::entries(std::string_view entry_type) const {
  NARAD_TRY(const auto list, find("Entries", json::Kind::array));
  if (!list || list->size() == 0) {
    return fault(Fault::empty_batch_request,
                 cat("There should be at least one ", entry_type, " in the request."));
  }
  if (list->size() > kBatchEntriesMax) {
    return fault(Fault::too_many_entries_in_batch_request,
                 cat("Maximum number of entries per request are ", kBatchEntriesMax,
                     ". You have sent ", list->size(), '.'));
  }
  std::vector<BatchEntry> out;
  for (std::size_t i = 0; i < list->size(); ++i) {
    const json::Value entry = list->element(i);
    if (!entry.is(json::Kind::object)) return wrong_kind("Entries", entry, json::Kind::object);
    NARAD_TRY(const std::string_view id, Parameters(entry).text("Id"));
    if (!is_plain_name(id)) {
      return fault(Fault::invalid_batch_entry_id,
                   "A batch entry id can only contain alphanumeric characters, hyphens and "
                   "underscores. It can be at most 80 letters long.");
    }
    if (std::ranges::count(out, id, &BatchEntry::id) > 0) {
      return fault(Fault::batch_entry_ids_not_distinct, cat("Id ", id, " repeated."));
    }
    out.push_back({id, Parameters(entry)});
  }
  return out;
}

bool is_plain_name(std::string_view text) {
  return text.size() <= 80 && text.find('.') == text.npos && validate_topic_name(text);
}

}  // namespace narad::sqs
