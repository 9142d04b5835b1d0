#include "internal/frontend/api/messages/ack_list.h"

#include <algorithm>
#include <optional>

#include "internal/frontend/api/options.h"
#include "pkg/base/text.h"
#include "pkg/json/decode.h"

namespace narad::api {
namespace {

// Parses the usual body without building a JSON document: no white space, and 1 to kSettleMax
// well-formed handles. Such a handle has only digits and colons, so it contains no JSON escape.
// Returns nullopt for every other body.
std::optional<HandleList> parse_compact(std::string_view body) {
  constexpr std::string_view kBegin = R"({"ack":[")", kBetween = R"(",")", kEnd = R"("]})";
  if (!body.starts_with(kBegin)) return std::nullopt;
  body.remove_prefix(kBegin.size());
  HandleList list;
  const auto commas = static_cast<std::size_t>(std::ranges::count(body, ','));
  if (commas >= kSettleMax) return std::nullopt;
  list.handles.reserve(commas + 1);
  for (;;) {
    const std::string_view text = body.substr(0, body.find('"'));
    const auto handle = parse_receipt_handle(text);
    if (!handle) return std::nullopt;
    list.handles.push_back(handle.value());
    body.remove_prefix(text.size());
    if (body == kEnd) return list;
    if (!body.starts_with(kBetween)) return std::nullopt;
    body.remove_prefix(kBetween.size());
  }
}

}  // namespace

void HandleList::add(std::string_view text) {
  const auto handle = parse_receipt_handle(text);
  if (handle) {
    handles.push_back(handle.value());
  } else {
    malformed.emplace_back(size(), handle.error());
  }
}

std::vector<Result<void>> HandleList::with_malformed(std::vector<Result<void>> outcomes) const {
  for (const auto& [position, error] : malformed) {
    outcomes.emplace(outcomes.begin() + static_cast<std::ptrdiff_t>(position), error);
  }
  return outcomes;
}

Result<HandleList> parse_ack_list(std::string body) {
  if (auto list = parse_compact(body)) return std::move(*list);
  NARAD_TRY(auto document, json::parse_body(std::move(body)));
  std::vector<std::string> texts;
  json::Decoder d(document.root());
  d.field("ack", texts);
  if (const Result<void> decoded = d.finish(); !decoded) {
    return Error(decoded.error().code(),
                 cat(decoded.error().text(), R"(; the body of a consume is {"ack":["HANDLE"]})"));
  }
  if (texts.size() > kSettleMax) {
    return Error(Errc::invalid_argument,
                 cat("ack must contain at most ", kSettleMax, " receipt handles"));
  }
  HandleList list;
  for (const std::string& text : texts) list.add(text);
  return list;
}

bool AckReport::needs_retry() const {
  return std::ranges::any_of(outcomes, [](char c) {
    return AckOutcome{c} == AckOutcome::not_applied || AckOutcome{c} == AckOutcome::unknown;
  });
}

}  // namespace narad::api
