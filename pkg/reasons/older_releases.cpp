#include "pkg/reasons/older_releases.h"

#include "pkg/base/text.h"
#include "pkg/reasons/reasons.h"

namespace narad::reasons {
namespace {

struct Ending {
  int status;
  std::string_view text;
  ErrorReason reason;
};
constexpr Ending kEndings[] = {
    {400, R"(unknown field "id")", kPredatesAttributes},
    {400, R"(unknown field "headers")", kPredatesAttributes},
    {400, R"(unknown field "delay_ms")", kPredatesAttributes},
    {400, R"(unknown field "key_base64")", kPredatesKeyBase64},
    {400, R"(unknown field "reset_retention")", kPredatesResetRetention},
    {404, "404 page not found", kPredatesRoute},
    {405, "Method Not Allowed", kPredatesRoute},
    {404, "topic not found", kTopicNotFound},
    {409, "wait for it, or cancel it", kRedriveRunning},
    {409, "the cluster is about to reach: retry shortly", kLevelRising},
    {503, "a partial purge of the rest", kPurgeIncomplete},
};

bool contains(std::string_view text, std::string_view part) { return text.find(part) != text.npos; }

// Returns N from "record N: ...", or 0.
std::uint64_t record_in(std::string_view text) {
  constexpr std::string_view kStart = "record ";
  if (!text.starts_with(kStart)) return 0;
  text.remove_prefix(kStart.size());
  return parse_number<std::uint64_t>(text.substr(0, text.find(':'))).value_or(0);
}

}  // namespace

Error from_older_server(Error error, int status, std::string_view text) {
  for (const Ending& ending : kEndings) {
    if (status == ending.status && text.ends_with(ending.text))
      error = error.with_reason(ending.reason);
  }
  if (status == 400 && contains(text, "NRB1") && !contains(text, "NRB2"))
    error = error.with_reason(kPredatesAttributes);
  if (status == 409 && contains(text, "feature level 10"))
    error = error.with_reason(kFeatureLevel, 10);
  const std::uint64_t record = status < 500 ? record_in(text) : 0;
  return record == 0 ? error : error.with_reason(kRecord, record);
}

Error from_older_node(const Error& error) {
  return contains(error.text(), "object store: ") ? error.with_reason(kObjectStore) : error;
}

Error from_settle_result(const Error& error) {
  return error.text().starts_with("data_missing: ") ? error.with_reason(kDataMissing) : error;
}

}  // namespace narad::reasons
