#include "internal/frontend/api/status.h"

#include "internal/core/model/names.h"
#include "pkg/base/shorten.h"
#include "pkg/base/text.h"
#include "pkg/json/document.h"
#include "pkg/json/text.h"
#include "pkg/json/writer.h"
#include "pkg/reasons/reasons.h"

namespace narad::api {

http::Response fail(LogSink& log, std::string_view op, const Error& error) {
  const int status = status_of(error.code());
  if (status != 500) {
    const Errc code = error.code();
    const bool routing = code == Errc::owner_down || code == Errc::unreachable;  // plain text
    http::Response response = routing ? http::text_response(status, error.text())
                                      : http::error_response(status, error.text());
    if (code == Errc::owner_down || code == Errc::unavailable || error.has(reasons::kTopicFull)) {
      response.headers.add("Retry-After", "1");
    }
    return with_reasons(std::move(response), error);
  }
  // Operator: A request got 500. If `error` names a file, check the disk. Otherwise report a bug.
  NARAD_LOG_ERROR(log, "request failed", {"op", op}, {"code", to_string(error.code())},
                  {"error", error});
  return http::error_response(status, cat(op, " failed"));
}

http::Response with_reasons(http::Response response, const Error& error) {
  const std::string list = reasons::encode(error);
  if (!list.empty()) response.headers.add(reasons::kHeader, list);
  return response;
}

http::Response topic_not_found_response() {
  const Error error = no_such_topic();
  return with_reasons(http::error_response(404, error.text()), error);
}

std::string error_text(const http::Response& response) {
  if (response.status < 300) return {};
  auto document = json::Document::parse(response.body, json::kBodyDepthMax);
  if (!document || !document.value().root().is(json::Kind::object)) return response.body;
  auto text = document.value().root().find("error");
  if (!text) text = document.value().root().find("message");  // of the SQS endpoint
  return text && text->is(json::Kind::string) ? std::string(text->as_string()) : std::string();
}

http::Response refuse(const Refusal& refusal) {
  constexpr std::size_t kTextBytesMax = 2000;  // a text may quote the request
  json::Writer w;
  w.begin_object()
      .member("error", abridged(refusal.text, kTextBytesMax))
      .member("code", refusal.code);
  w.key("reasons").begin_array();
  for (const Reason& reason : refusal.reasons) {
    const std::string detail = abridged(reason.detail, kTextBytesMax);
    w.begin_object().member("rule", reason.rule).member("detail", detail);
    if (!reason.code.empty()) w.member("code", reason.code).member("message", detail);
    w.end_object();
  }
  w.end_array();
  for (const auto& [name, value] : refusal.more) w.member(name, value);
  w.end_object();
  return http::json_response(409, w.take() + "\n");
}

}  // namespace narad::api
