// Handlers that serve the status page, and the route that tells a client who it is logged in as.
// The page's files hold no data, so they need no login.
#include <algorithm>

#include "internal/frontend/api/routes.h"
#include "internal/frontend/api/users/user_json.h"
#include "internal/frontend/ui/assets.h"
#include "pkg/json/writer.h"

namespace narad::api {
namespace {

// The page may load and call only its own origin. It may not be framed, submit a form, or turn a
// string into markup or code.
constexpr std::string_view kContentSecurityPolicy =
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; "
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "
    "require-trusted-types-for 'script'; trusted-types 'none'";

http::Response with_page_headers(http::Response response) {
  response.headers.add("Content-Security-Policy", kContentSecurityPolicy);
  response.headers.add("X-Content-Type-Options", "nosniff");
  response.headers.add("Referrer-Policy", "no-referrer");
  // Browsers revalidate on every load, so the page always matches the node's release.
  response.headers.add("Cache-Control", "no-cache");
  return response;
}

// If-None-Match is "*" or a list of tags, which a proxy may have marked as weak.
bool is_cached(const http::Request& request, const ui::Asset& asset) {
  const std::string_view tags = request.headers.get("If-None-Match").value_or("");
  return tags == "*" || tags.find(asset.etag) != std::string_view::npos;
}

http::Response serve_asset(const http::Request& request, std::string_view name) {
  const auto assets = ui::assets();
  const auto asset = std::ranges::find(assets, name, &ui::Asset::name);
  if (asset == assets.end()) return http::text_response(404, "404 page not found");
  http::Response response = http::empty_response(304);
  if (!is_cached(request, *asset)) {
    response.status = 200;
    response.content_type = asset->content_type;
    response.body = asset->bytes;
  }
  response.headers.add("ETag", asset->etag);
  return with_page_headers(std::move(response));
}

// Lets the page show its login form without first provoking a 401.
http::Response page_settings(const Context& context) {
  json::Writer w;
  w.begin_object().member("login_required", context.security.enabled()).end_object();
  return with_page_headers(http::json_response(200, w.take() + "\n"));
}

}  // namespace

Task<http::Response> redirect_to_status_page(Context&, http::Request) {
  http::Response response = http::empty_response(301);
  // The location is relative, so that it also works behind a proxy that adds a path prefix.
  response.headers.add("Location", "ui/");
  co_return response;
}

Task<http::Response> status_page(Context&, http::Request request) {
  co_return serve_asset(request, "index.html");
}

Task<http::Response> status_page_file(Context& context, http::Request request) {
  const std::string_view name = request.match.param("file");
  co_return name == "settings.json" ? page_settings(context) : serve_asset(request, name);
}

// `contract` and `defaults` are constant. Programs that were written for release 0.15.0 read them.
Task<http::Response> whoami(Context& context, http::Request request) {
  const security::Caller& caller = call_of(request).caller;
  json::Writer w;
  w.begin_object().member("security", context.security.enabled());
  if (caller != nullptr) w.member("username", security::name_of(caller));
  w.member("admin", security::is_admin(caller));
  w.member("contract", 3);
  w.member("time_ms", context.env.clock.wall_millis());
  w.member("feature_level", context.broker.view()->feature_level);
  w.member("defaults", "0.15.0");
  w.member("default_replication_factor", context.options.default_replication_factor);
  if (caller != nullptr) write_grants(w, caller->grants);
  w.end_object();
  co_return http::json_response(200, w.take() + "\n");
}

}  // namespace narad::api
