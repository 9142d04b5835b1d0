#include "internal/frontend/sqs/endpoint.h"

#include <algorithm>

#include "internal/frontend/api/audited_write.h"
#include "internal/frontend/api/browser_guard.h"
#include "internal/frontend/api/member_wait.h"
#include "internal/frontend/api/status.h"
#include "internal/frontend/sqs/actions/actions.h"
#include "internal/frontend/sqs/names.h"
#include "internal/frontend/sqs/query/form.h"
#include "internal/frontend/sqs/query/query_json.h"
#include "internal/frontend/sqs/query/xml.h"
#include "internal/frontend/sqs/signature.h"

namespace narad::sqs {
namespace {

constexpr std::string_view kTargetPrefix = "AmazonSQS.";
constexpr int kFirstRouteId = 10'000;  // above those of the HTTP API
// A larger body is hashed in a blocking job instead of on the loop.
constexpr std::size_t kHashInlineBytesMax = 64 << 10;

std::string without_final_slash(std::string url) {
  if (url.ends_with('/')) url.pop_back();
  return url;
}

// REQUIRES: the request has a route.
const Action& action_of(const http::Request& request) {
  return all_actions()[static_cast<std::size_t>(request.match.route->id - kFirstRouteId)];
}

bool is_get_or_post(const http::Request& request) {
  return request.method == http::Method::post || request.method == http::Method::get;
}

Error body_too_large(const http::Request& request) {
  const bool batch = request.match.route != nullptr && action_of(request).run == send_message_batch;
  return fault(batch ? Fault::batch_request_too_long : Fault::invalid_parameter_value,
               cat("The request is too large: a message or a batch must be shorter than ",
                   kMessageBytes.most, " bytes."));
}

// Fails unless the request is for one of the actions, and is signed for its service if it is
// signed.
Result<void> check_action(const http::Request& request, const Result<Signature>& signature) {
  const std::string_view service =
      signature ? std::string_view(signature.value().scope.service) : "";
  if (request.match.route != nullptr) {
    const std::string_view own = action_of(request).name == kCallerIdentity ? "sts" : "sqs";
    if (service.empty() || service == own) return ok();
    // Other services have actions with the same names, such as AddPermission.
    if (!uses_query(request) || service == "sqs" || service == "sts") {
      return fault(Fault::signature_does_not_match,
                   cat("The Credential must be scoped to the service ", own, '.'));
    }
  }
  const std::string action = uses_query(request)
                                 ? action_in_form(request)
                                 : std::string(request.headers.get("X-Amz-Target").value_or(""));
  if (!service.empty() && service != "sqs") {
    return fault(Fault::invalid_action,
                 cat("Narad does not offer ", service == "sts" ? "the action " : "the service ",
                     service == "sts" ? std::string_view(action) : service,
                     ". This endpoint serves only SQS, and GetCallerIdentity of STS."));
  }
  if (request.body_too_large && uses_query(request)) return body_too_large(request);
  if (action.empty() || !is_get_or_post(request)) {
    return fault(
        Fault::missing_parameter,
        "This endpoint serves SQS. Send a POST with the header X-Amz-Target, or a GET or a "
        "POST with the parameter Action.");
  }
  return fault(Fault::invalid_action,
               cat("The action ", action, " is not valid for this endpoint."));
}

Error unknown_key() {
  return fault(
      Fault::invalid_client_token_id,
      "The security token included in the request is invalid: no user has this access key.");
}

// Returns why an action may not run now.
Result<void> check_may_run(api::Context& context, const Action& action,
                           const http::Request& request) {
  if (request.body_too_large) return body_too_large(request);
  if (action.audit.empty()) return ok();
  const std::string why = context.broker.readiness().data_lost;
  if (why.empty()) return ok();
  return Error(Errc::unavailable, cat(why, ": nothing was changed; use another node"));
}

}  // namespace

Endpoint::Endpoint(api::Context& context, EndpointOptions options)
    : context_(context),
      ready_(std::move(options.ready)),
      shared_(new Shared{context, without_final_slash(std::move(options.public_url)), options.tls}),
      request_ids_(context.env.random.next(), context.env.random.next()) {
  for (const Action& action : all_actions()) {
    const int id = kFirstRouteId + static_cast<int>(routes_.size());
    routes_.push_back({cat("SQS ", action.name), http::Method::post, {}, id, {}});
  }
}

Endpoint::~Endpoint() = default;

const http::Route* Endpoint::route_of(std::string_view action) const {
  const std::span<const Action> actions = all_actions();
  const auto found = std::ranges::find(actions, action, &Action::name);
  if (found == actions.end()) return nullptr;
  return &routes_[static_cast<std::size_t>(found - actions.begin())];
}

http::Admission Endpoint::admit(http::Request& request) {
  api::begin_call(context_.security, false, request);
  http::Admission admission;
  admission.handler_refuses_large = true;
  admission.body_bytes_max = http::Admission::kSmallBodyMax;
  if (uses_query(request)) {
    if (!is_get_or_post(request)) return admission;
    admission.cancels_when_gone = [](const http::Request& whole) {
      return action_in_form(whole) == "ReceiveMessage";
    };
  } else {
    const std::string_view target = request.headers.get("X-Amz-Target").value_or("");
    if (request.method != http::Method::post || !target.starts_with(kTargetPrefix))
      return admission;
    request.match.route = route_of(target.substr(kTargetPrefix.size()));
    if (request.match.route == nullptr) return admission;
    admission.cancel_when_gone = action_of(request).run == receive_message;
  }
  admission.body_bytes_max = kRequestBytesMax;
  // Memory for request bodies is shared, so a client without a key may send only a small one.
  if (context_.security.enabled()) {
    admission.before_large_body = std::bind_front(&Endpoint::refuse_before_body, this);
  }
  return admission;
}

Result<void> Endpoint::check_servable(const http::Request& request) const {
  const api::Options& options = context_.options;
  std::optional<std::string> why;
  if (options.local_hosts_only) why = api::check_host(request.headers, options);
  // A page of another site can send a form, but neither sign it nor send X-Amz-Target, which needs
  // a preflight. Over plain HTTP, a browser's GET does not say which page has made it.
  if (!why && uses_query(request) && !context_.security.enabled()) {
    why = api::check_origin(request.headers, options);
    if (request.method == http::Method::get &&
        request.headers.get("User-Agent").value_or("").starts_with("Mozilla/"))
      why = "while security is off, a browser may not call an action with GET";
  }
  if (why) return Error(Errc::forbidden, *why);
  if (ready_()) return ok();
  return Error(Errc::unavailable, "this node is not ready; see its /readyz");
}

Task<Result<void>> Endpoint::find_signer(const Result<Signature>& signature) {
  if (!signature) co_return signature.error();
  NARAD_CO_TRY(check_signature_time(signature.value(), context_.env.clock.wall_millis()));
  security::AccessKeys& keys = context_.security.access_keys();
  const std::string_view id = signature.value().key_id;
  if (keys.user_of(*context_.broker.view(), id)) co_return ok();
  // The key may have just been made through another node.
  const Result<void> current = co_await context_.broker.catch_up();
  if (keys.user_of(*context_.broker.view(), id)) co_return ok();
  if (!current) co_return current.error().with_context("this node does not know the access key");
  co_return unknown_key();
}

Task<std::optional<http::Response>> Endpoint::refuse_before_body(const http::Request& request) {
  const Nanos began = context_.env.clock.mono();
  const Result<Signature> signature = read_signature(request);
  Result<void> may = check_servable(request);
  if (may) may = co_await find_signer(signature);
  if (may) co_return std::nullopt;
  http::Response refusal = fault_response(may.error());
  finish(request, refusal, 0, began);
  co_return refusal;
}

Task<Result<void>> Endpoint::authenticate(http::Request& request,
                                          const Result<Signature>& signature) {
  NARAD_CO_TRY(co_await find_signer(signature));
  // A body that was not read cannot be verified.
  if (request.body_too_large) co_return body_too_large(request);
  objstore::Sha256 body_hash{};
  if (request.body.size() <= kHashInlineBytesMax) {
    body_hash = objstore::sha256(as_bytes(request.body));
  } else {
    const auto body = std::make_shared<std::string>(std::move(request.body));
    auto job = [body] { return objstore::sha256(as_bytes(*body)); };
    body_hash = co_await blocking(context_.env, "hash a request", std::move(job));
    request.body = std::move(*body);
  }
  security::AccessKeys& keys = context_.security.access_keys();
  const Signature& given = signature.value();
  metastore::UserPtr user = keys.user_of(*context_.broker.view(), given.key_id);
  if (user == nullptr) co_return unknown_key();
  const std::optional<objstore::Sha256> signing_key = keys.signing_key(given.key_id, given.scope);
  if (!signing_key) {
    co_return fault(Fault::invalid_client_token_id,
                    "This access key was made under another NARAD_ACCESS_KEY_SECRET than this node "
                    "has. Give every node the same one, or make a new key.");
  }
  NARAD_CO_TRY(verify_signature(request, given, body_hash, *signing_key));
  const auto wait = context_.security.rates().admit(user->username, context_.env.clock.mono());
  if (wait) {
    co_return Error(Errc::busy, cat("Request is throttled: user ", user->username,
                                    " is over a rate limit for ", format_duration(*wait), '.'));
  }
  api::call_of(request).caller = std::move(user);
  co_return ok();
}

http::Response Endpoint::failure(const http::Request& request, const Error& error) {
  if (error.code() == Errc::unknown_outcome) api::call_of(request).outcome_unknown = true;
  http::Response response = fault_response(error);
  if (response.status == 500) {
    NARAD_LOG_ERROR(context_.env.log, "request failed", {"op", request.match.route->pattern},
                    {"code", to_string(error.code())}, {"error", error});
  }
  return response;
}

Task<http::Response> Endpoint::run(const Action& action, http::Request& request,
                                   std::string_view region) {
  const Result<void> may = check_may_run(context_, action, request);
  if (!may) co_return failure(request, may.error());
  if (uses_query(request)) {
    Result<std::string> text = form_as_json(request, action.name, action.access != Access::own);
    if (!text) co_return failure(request, text.error());
    request.body = std::move(text).value();
  }
  const auto body = parse_request_body(std::move(request.body));
  if (!body) co_return failure(request, body.error());
  Call call{*shared_, context_, request, Parameters(body.value().root()), region};
  if (action.access != Access::own) {
    const auto url = call.parameters.required_text("QueueUrl");
    const auto name = url ? name_in_url(url.value()) : url;
    if (!name) co_return failure(request, name.error());
    if (!action.audit.empty()) call.audit_as(std::string(name.value()));
    // Messages do not wait for the leader, unless their queue is new to this node.
    const bool for_messages = action.access == Access::produce || action.access == Access::consume;
    auto row = known_queue(call, name.value(), action.access);
    if (!for_messages || (!row && row.error().code() == Errc::not_found)) {
      row = co_await current_queue(call, name.value(), action.access);
    }
    if (!row) co_return failure(request, row.error());
    call.queue = std::move(row.value());
  }
  Reply reply = co_await action.run(call);
  if (!reply) co_return failure(request, reply.error());
  http::Response response{200, std::move(reply.value()), kJsonType, {}};
  response.charge = std::move(call.charge);
  if (action.awaits_members)
    response = co_await api::once_members_know(context_, std::move(response));
  // The response to a write is never withheld, because the write has already happened.
  const bool only_reads =
      action.audit.empty() && (action.access == Access::own || action.access == Access::read);
  if (only_reads && !context_.responses.charge(response)) {
    co_return failure(request, too_many_responses());
  }
  co_return response;
}

void Endpoint::finish(const http::Request& request, http::Response& response,
                      std::uint64_t bytes_in, Nanos began) {
  const Nanos now = context_.env.clock.mono();
  const std::string id = to_string(request_ids_.next(context_.env.clock.wall_millis()));
  response.headers.add("x-amzn-RequestId", id);
  if (uses_query(request) && response.content_type == kJsonType) {
    const auto convert = gets_xml(request) ? convert_to_xml : convert_to_query_json;
    convert(response, request.match.route != nullptr ? action_of(request).name : "", id);
    response.no_store = true;  // the request may have been a GET
  }
  if (const security::Caller& caller = api::call_of(request).caller) {
    context_.security.rates().charge(caller->username, bytes_in + response.body.size(), now);
  }
  context_.http_metrics.served(request.match.route, request.method, bytes_in, response.status,
                               response.body.size(), now - began);
}

Task<http::Response> Endpoint::handle(http::Request&& request) {
  const metrics::InFlight counted(context_.http_metrics.in_flight());
  const Nanos began = context_.env.clock.mono();
  const std::uint64_t bytes_in = request.body.size();
  if (uses_query(request) && is_get_or_post(request))
    request.match.route = route_of(action_in_form(request));
  // Even without security, the signature says which region the client expects in ARNs.
  const Result<Signature> signature = read_signature(request);
  Result<void> may = check_action(request, signature);
  if (may) may = check_servable(request);
  if (may && context_.security.enabled()) may = co_await authenticate(request, signature);
  std::optional<http::Response> response;
  if (request.match.route == nullptr && request.path().starts_with("/v1/")) {
    response =
        http::error_response(404, "this is the SQS endpoint; Narad's own API is at http.addr");
  } else if (!may) {
    response = fault_response(may.error());
  } else {
    const Action& action = action_of(request);
    const std::string_view region =
        signature ? std::string_view(signature.value().scope.region) : kDefaultRegion;
    Task<http::Response> running = run(action, request, region);
    if (!action.audit.empty() && context_.security.audit().enabled()) {
      api::AuditedWrite write(request, action.audit);
      response = co_await api::audited(context_, std::move(write), std::move(running));
    } else {
      response = co_await std::move(running);
    }
  }
  finish(request, *response, bytes_in, began);
  co_return std::move(*response);
}

}  // namespace narad::sqs
