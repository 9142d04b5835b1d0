#include "internal/api/dry_run.h"

#include <algorithm>

#include "pkg/base/text.h"
#include "pkg/http/ascii.h"
#include "pkg/http/query.h"
#include "pkg/json/document.h"
#include "pkg/json/text.h"

namespace narad::api {
namespace {

constexpr std::string_view kName = "dry_run";
// Larger bodies are not searched: a body sent by mistake to a route that ignores it is small.
constexpr std::size_t kBodyBytesMax = 4096;

bool means_dry_run(std::string_view name) {
  std::string letters(name);
  std::erase_if(letters, [](char c) { return c == '_' || c == '-'; });
  return http::equal_ignoring_case(letters, "dryrun");
}

// Finds `dry_run` as a member of a JSON object or as a form field (`curl -d dry_run=1`).
bool body_has_dry_run(const std::string& body) {
  if (body.empty() || body.size() > kBodyBytesMax) return false;
  const auto document = json::Document::parse(body, json::kBodyDepthMax);
  if (!document) return std::ranges::any_of(http::Query(body).names(), means_dry_run);
  const json::Value root = document.value().root();
  for (std::size_t i = 0; root.is(json::Kind::object) && i < root.size(); ++i) {
    if (means_dry_run(root.member(i).name)) return true;
  }
  return false;
}

Error refused(std::string_view why) {
  return Error(Errc::invalid_argument, cat(why, "; nothing was changed"));
}

}  // namespace

Result<void> check_dry_run(const http::Request& request, bool supported) {
  const http::Query query(request.query());
  std::vector<std::string> names = query.names();
  std::erase_if(names, [](const std::string& name) { return !means_dry_run(name); });
  const bool in_body = body_has_dry_run(request.body);
  if (names.empty() && !in_body) return ok();
  if (!supported) return refused("this route does not support dry_run");
  if (in_body) return refused("dry_run belongs in the query, as ?dry_run=true");
  for (const std::string& name : names) {
    if (name != kName) return refused(cat("unknown parameter ", name, ": write dry_run"));
  }
  if (query.first(kName) == "") return refused("dry_run needs a value: true or false");
  return ok();
}

}  // namespace narad::api
