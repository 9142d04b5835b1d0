#include "internal/frontend/api/request_check.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <optional>
#include <span>
#include <vector>

#include "internal/frontend/api/spelling.h"
#include "pkg/base/shorten.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"
#include "pkg/http/ascii.h"
#include "pkg/http/content_coding.h"
#include "pkg/http/query.h"
#include "pkg/json/document.h"
#include "pkg/json/text.h"
#include "pkg/reasons/reasons.h"

namespace narad::api {
namespace {

// These limits bound the work for one request and the size of the response.
constexpr std::size_t kArgumentsMax = 256;
constexpr std::size_t kInspectedBodyBytesMax = 64 << 10;
constexpr std::size_t kReportedNamesMax = 10;
constexpr std::size_t kReportedNameBytesMax = 64;

// Names that a route does not read, but with which a client asks for another outcome. A route's own
// parameters and body fields, when misspelled or misplaced, need no entry.
constexpr std::string_view kProduceHazards[] = {"key",      "partition",        "partition_key",
                                                "encoding", "payload_encoding", "routing_key"};
// Behaviours that other brokers offer for a message, in a parameter or a header field.
constexpr std::string_view kScheduleHazards[] = {
    "delay",    "deliver_at",   "deliver_after", "run_at", "run_after", "process_at",
    "schedule", "scheduled_at", "not_before",    "eta",    "countdown", "after"};
constexpr std::string_view kMessageHazards[] = {
    "ttl",      "time_to_live", "expires_at", "expires_in",       "expiration",
    "expiry",   "priority",     "dedup",      "deduplication_id", "idempotency_key",
    "group_id", "retention",    "message_id"};
// With these, a client asks to destroy less than the route does.
constexpr std::string_view kNarrowingHazards[] = {
    "id",    "ids",     "key",        "limit",  "count",   "max",      "state",   "filter", "where",
    "only",  "except",  "exclude",    "keep",   "match",   "prefix",   "pattern", "after",  "since",
    "until", "offsets", "partitions", "topics", "message", "messages", "grant",   "version"};
// These refuse every unknown parameter but kTraceParameter. A new route that destroys something
// belongs here.
constexpr std::string_view kStrictRoutes[] = {
    "DELETE /v1/topics/{topic}/messages/{id}",
    "POST /v1/topics/{topic}/messages/{id}/reschedule",
    "POST /v1/topics/{topic}/purge",
    "POST /v1/topics/{topic}/discard",
    "POST /v1/topics/{topic}/redrives",
    "POST /v1/cluster/import",
    "POST /v1/cluster/store/claim",
    "POST /v1/cluster/store/adopt",
    "POST /v1/cluster/partitions/{topic}/{partition}/give-up",
    "POST /v1/cluster/partitions/{topic}/{partition}/release-fork"};
constexpr std::string_view kTraceParameter = "trace_id";
constexpr std::string_view kLeaseHazards[] = {
    "ack",   "auto_ack", "nack",           "extend",  "mode",
    "delay", "handle",   "receipt_handle", "handles", "receipt_handles"};
constexpr std::string_view kConsumeHazards[] = {"peek", "replay", "from_offset"};
constexpr std::string_view kSearchConditions[] = {"key", "source", "reason", "contains", "cause"};
constexpr std::string_view kSettleHazards[] = {"requeue",
                                               "reject",
                                               "release",
                                               "retry",
                                               "retry_in",
                                               "redeliver",
                                               "backoff",
                                               "renew",
                                               "timeout",
                                               "duration",
                                               "lease",
                                               "dead_letter",
                                               "visibility",
                                               "visibility_timeout",
                                               "success",
                                               "failed",
                                               "ok",
                                               "retry_delay",
                                               "redelivery_backoff"};
constexpr std::string_view kChangeHazards[] = {
    "dry",       "preview",   "simulate",  "check",    "validate",   "noop",
    "what_if",   "force",     "confirm",   "cancel",   "undo",       "method",
    "topic",     "partition", "offset",    "before",   "older_than", "purge",
    "keep_data", "if_empty",  "if_unused", "if_match", "if_version"};
constexpr std::string_view kClusterHazards[] = {
    "node",    "member",   "disk",  "id",       "to",          "from",     "target",
    "path",    "max",      "limit", "wait",     "accept_loss", "wal_lost", "skip_dead",
    "hold_ms", "max_rate", "rate",  "duration", "plan",        "move",     "max_bytes_per_second"};
// Values with which a client asks for a nack, as in `action=requeue`.
constexpr std::string_view kNackVerbs[] = {"nack",  "requeue", "reject", "release",
                                           "retry", "fail",    "failed"};
// The manual says that a GET consume ignores these, so it only reports them.
constexpr std::string_view kIgnoredByGet[] = {
    "ack", "nack", "extend", "mode", "delay", "handles", "receipt_handle", "receipt_handles"};
// If one of these is misspelled or repeated, a consume still leases from the intended partitions.
constexpr std::string_view kConsumeTuning[] = {"wait", "max", "encoding", "local_only"};

struct RawArgument {
  std::string_view name;
  std::string_view value;
  bool has_value = false;
};

// Takes the next "name=value" off `rest`. Returns false at the end.
bool take_argument(std::string_view& rest, RawArgument& out) {
  while (rest.starts_with('&')) rest.remove_prefix(1);
  if (rest.empty()) return false;
  const std::string_view pair = rest.substr(0, rest.find('&'));
  rest.remove_prefix(pair.size());
  const std::size_t equals = pair.find('=');
  out.has_value = equals != pair.npos;
  out.name = pair.substr(0, equals);
  out.value = out.has_value ? pair.substr(equals + 1) : std::string_view();
  return true;
}

bool has_valid_escapes(std::string_view text) {
  for (std::size_t at = text.find('%'); at != text.npos; at = text.find('%', at + 3)) {
    if (text.size() - at < 3) return false;
    if (http::hex_digit(text[at + 1]) < 0 || http::hex_digit(text[at + 2]) < 0) return false;
  }
  return true;
}

// A query parameter, a path parameter or a field of a body, decoded.
struct Argument {
  std::string name;
  std::string value;
};
using Arguments = std::vector<Argument>;

Argument decode_argument(const RawArgument& raw) {
  return {http::decode_query(raw.name).value_or(std::string(raw.name)),
          http::decode_query(raw.value).value_or(std::string(raw.value))};
}

// Adds the fields of an object and of the objects in it, and stops once there are too many. A
// client may send back the message that it consumed, so the fields with users' data are left out.
void add_json_fields(json::Value object, Arguments& out) {
  for (std::size_t i = 0; i < object.size() && out.size() <= kArgumentsMax; ++i) {
    const auto [name, value] = object.member(i);
    if (value.is(json::Kind::null) || name == "payload" || name == "headers" ||
        (name == "dead_letter" && value.is(json::Kind::object)))
      continue;
    out.push_back({std::string(name),
                   std::string(value.is(json::Kind::string) ? value.as_string() : value.raw())});
    if (value.is(json::Kind::object)) add_json_fields(value, out);
  }
}

// Returns what a body says, whatever its Content-Type: the fields of a JSON object or a form, or
// else its words. Returns nullopt if it is compressed or too large.
std::optional<Arguments> arguments_in_body(const http::Request& request) {
  std::string_view rest = request.body;
  if (rest.size() > kInspectedBodyBytesMax ||
      http::content_coding(request.headers) != http::Coding::identity) {
    return std::nullopt;
  }
  Arguments out;
  const auto document = json::Document::parse(request.body, json::kBodyDepthMax);
  if (document && document.value().root().is(json::Kind::null)) return out;
  if (document && document.value().root().is(json::Kind::object)) {
    add_json_fields(document.value().root(), out);
  } else if (rest.find_first_of(" \t\r\n\"'{[;") == rest.npos && rest.find('=') != rest.npos) {
    for (RawArgument raw; out.size() <= kArgumentsMax && take_argument(rest, raw);) {
      out.push_back(decode_argument(raw));
    }
  } else {
    while (!rest.empty() && out.size() <= kArgumentsMax) {
      const std::string_view word = rest.substr(0, rest.find_first_of(" \t\r\n\"'\\{}[],:;&="));
      if (!word.empty()) out.push_back({std::string(word), ""});
      rest.remove_prefix(std::min(word.size() + 1, rest.size()));
    }
  }
  return out.size() > kArgumentsMax ? std::nullopt : std::optional(std::move(out));
}

// Returns the other ways in which a client may say `mode`.
Arguments synonyms_of_mode(std::string_view mode) {
  if (mode == "nack")
    return {{"mode", "nack"}, {"extend", "0"}, {"nack", "1"},    {"requeue", "1"},
            {"retry", "1"},   {"failed", "1"}, {"ack", "false"}, {"success", "false"}};
  if (mode == "release" || mode == "reject")
    return {{"mode", std::string(mode)}, {std::string(mode), "1"}};
  if (mode == "extend") return {{"mode", "extend"}, {"extend", "1"}, {"nack", "false"}};
  return {{"mode", "ack"}, {"extend", "false"}, {"nack", "false"}, {"nack", "0"},
          {"ack", "1"},    {"success", "1"},    {"ok", "1"},       {"requeue", "false"}};
}

std::string shown_name(std::string_view name) {
  return shortened(name, kReportedNameBytesMax, "...");
}

Error not_understood(std::string_view why) {
  return bad_input(cat(why, "; nothing was changed")).with_reason(reasons::kNothingChanged);
}

// Of the settlements, only a reject and a nack read `reason`. In any other it is an unknown
// parameter.
bool is_stray_reason(std::string_view name, const http::Request& request) {
  if (name != "reason" || !request.path().ends_with("/ack")) return false;
  const http::Query query(request.query());
  return query.first("mode") != "reject" && query.first("mode") != "nack" &&
         query.first("extend") != "0";
}

bool destroys(std::string_view pattern) {
  constexpr std::string_view kEndings[] = {"/remove",  "/reset",  "/reset-partitions",
                                           "/promote", "/forget", "/decommission",
                                           "/abort",   "/cancel"};
  return pattern.starts_with("DELETE ") ||
         std::ranges::any_of(kEndings, [&](auto ending) { return pattern.ends_with(ending); });
}

bool is_among(const Spelling& name, std::span<const std::string_view> words) {
  return std::ranges::any_of(words, [&name](auto word) { return name.resembles(word); });
}

// Returns the reason to refuse a produce that asks for `name`, which is shown as `shown`.
std::optional<std::string> objection_to_behaviour(const Spelling& name, std::string_view shown) {
  if (is_among(name, kScheduleHazards)) {
    return cat(
        shown,
        " is not supported: to delay a message, write delay=30s or deliver_at=TIME in the query, "
        "or delay_ms or deliver_at in each message of a batch");
  }
  if (!is_among(name, kMessageHazards)) return std::nullopt;
  if (name.resembles("message_id"))
    return cat(shown,
               " is not supported: send the header field X-Narad-Message-Id, or id in each message "
               "of a batch");
  if (name.resembles("dedup") || name.resembles("deduplication_id") ||
      name.resembles("idempotency_key")) {
    return cat(shown,
               " is not read: a topic with a deduplication window takes deduplication_id in the "
               "query of a "
               "single produce, or as a field of each message of a batch");
  }
  if (name.resembles("priority"))
    return cat(shown, " is not read: write priority=1 in the query, or in each message of a batch");
  return cat(shown, " is not supported: a producer cannot set a message's expiry or group");
}

// Returns the reason to refuse a produce because of one of its header fields.
std::optional<std::string> objection_to_fields(const http::Headers& headers) {
  for (std::size_t i = 0; i < headers.size(); ++i) {
    const std::string_view field = headers.at(i).first;
    const auto begins = [field](std::string_view prefix) {
      return http::equal_ignoring_case(field.substr(0, prefix.size()), prefix);
    };
    const bool ours = begins("X-Narad-") && !begins("X-Narad-Client") &&
                      !begins("X-Narad-Header") && !begins("X-Narad-Binary-Header") &&
                      !http::equal_ignoring_case(field, "X-Narad-Message-Id");
    if (!ours && !http::equal_ignoring_case(field, "X-Delay")) continue;
    const Spelling name(field.substr(ours ? 8 : 2));
    const std::string shown = cat("the header field ", shown_name(field));
    if (auto why = objection_to_behaviour(name, shown)) return why;
    if (is_among(name, kProduceHazards)) return cat(shown, " is not read: use the query");
  }
  return std::nullopt;
}

// The same for an administrative request, which no field makes a dry run or narrows.
std::optional<std::string> objection_to_fields_of_change(const http::Headers& headers) {
  for (std::size_t i = 0; i < headers.size(); ++i) {
    const std::string_view field = headers.at(i).first;
    const Spelling name(field);
    const bool ours = http::equal_ignoring_case(field.substr(0, 8), "X-Narad-");
    if (name.resembles("dry_run") ||
        (ours && (is_among(name, kChangeHazards) || is_among(name, kNarrowingHazards)))) {
      return cat("the header field ", shown_name(field), " is not read: use the query or the body");
    }
  }
  return std::nullopt;
}

RouteEffect effect_of(std::string_view pattern, bool administrative) {
  if (administrative) {
    return pattern.find(" /v1/cluster/") == pattern.npos ? RouteEffect::change
                                                         : RouteEffect::cluster_change;
  }
  if (pattern.find("}/produce") != pattern.npos) return RouteEffect::produce;
  if (pattern.ends_with("}/consume")) return RouteEffect::consume;
  if (pattern.find("}/ack") != pattern.npos) return RouteEffect::settle;
  return RouteEffect::read;
}

}  // namespace

// The examination of one request that is not plain.
class RequestCheck::Inspection {
 public:
  Inspection(const RequestCheck& route, const http::Request& request)
      : route_(route), inputs_(*route.inputs_), effect_(route.effect_), request_(request) {}

  Result<std::string> run() {
    NARAD_TRY(check_headers());
    NARAD_TRY(split_query());
    const bool body_is_read = route_.reads_body(stated("receipt_handle") != nullptr);
    const bool stray_body = !body_is_read && !request_.body.empty();
    if (unknown_.empty() && !stray_body) return report();
    state_the_rest(body_is_read);
    for (const Argument& argument : unknown_) {
      if (is_redundant(argument) || is_ignored_by_get(argument) || argument.name == kTraceParameter)
        continue;
      if (const auto why = objection_to_parameter(argument)) return not_understood(*why);
    }
    if (stray_body) {
      NARAD_TRY(check_stray_body());
    }
    return report();
  }

 private:
  bool is_administrative() const {
    return effect_ == RouteEffect::change || effect_ == RouteEffect::cluster_change;
  }
  bool first_value_is_safe(std::string_view name) const {
    return effect_ == RouteEffect::read ||
           (effect_ == RouteEffect::consume && std::ranges::count(kConsumeTuning, name) > 0);
  }

  bool is_ignored_by_get(const Argument& argument) const {
    return effect_ == RouteEffect::consume && request_.method != http::Method::post &&
           std::ranges::count(kIgnoredByGet, argument.name) > 0;
  }

  const Argument* stated(std::string_view name) const {
    const auto found = std::ranges::find(stated_, name, &Argument::name);
    return found == stated_.end() ? nullptr : &*found;
  }

  Result<void> check_headers() const {
    if (effect_ == RouteEffect::produce) {
      if (const auto why = objection_to_fields(request_.headers)) return not_understood(*why);
    }
    if (!is_administrative()) return ok();
    if (const auto why = objection_to_fields_of_change(request_.headers))
      return not_understood(*why);
    if (request_.headers.get("If-Match").value_or("*") != "*") {
      return not_understood("If-Match is not supported, because resources have no entity tags");
    }
    const auto method = request_.headers.get("X-HTTP-Method-Override");
    if (method && http::parse_method(*method) != request_.method) {
      return not_understood("X-HTTP-Method-Override is not supported: use the method itself");
    }
    return ok();
  }

  // Sorts the query into `stated_` and `unknown_`, and refuses a parameter that has no clear value.
  Result<void> split_query() {
    std::string_view rest = request_.query();
    std::size_t count = 0;
    for (RawArgument raw; take_argument(rest, raw);) {
      if (++count > kArgumentsMax) {
        return bad_input(cat("a query may have at most ", kArgumentsMax, " parameters"));
      }
      if (effect_ != RouteEffect::read && !has_valid_escapes(raw.name)) {
        return bad_input("invalid query: bad escape in a parameter name");
      }
      Argument argument = decode_argument(raw);
      const std::string& name = argument.name;
      const auto known = std::ranges::find(inputs_.query, name, &RouteInputs::Parameter::name);
      if (known == inputs_.query.end()) {
        unknown_.push_back(std::move(argument));
        continue;
      }
      if (!has_valid_escapes(raw.value)) {
        return bad_input(
            cat("invalid query: the value of \"", name, "\" has a bad percent escape"));
      }
      if (name == "dry_run" ? raw.value.empty() : known->is_switch && !raw.has_value) {
        return not_understood(cat(name, " needs a value"));
      }
      const Argument* earlier = stated(name);
      if (earlier != nullptr && earlier->value != argument.value) {
        if (!first_value_is_safe(name)) return bad_input(cat(name, " is given more than once"));
        overridden_.push_back(std::move(argument));
        continue;
      }
      stated_.push_back(std::move(argument));
    }
    if (const Argument* reason = stated("reason"); reason && is_stray_reason("reason", request_)) {
      unknown_.push_back(*reason);
      std::erase_if(stated_, [](const Argument& argument) { return argument.name == "reason"; });
    }
    return ok();
  }

  // Adds to `stated_` what the path, the body and the defaults say.
  void state_the_rest(bool body_is_read) {
    const auto& names = request_.match.route->params;
    for (std::size_t i = 0; i < names.size(); ++i) {
      stated_.push_back({std::string(names[i]), std::string(request_.match.values[i])});
    }
    if (body_is_read && (effect_ == RouteEffect::settle || is_administrative())) {
      for (Argument& field : arguments_in_body(request_).value_or(Arguments())) {
        stated_.push_back(std::move(field));
      }
    }
    if (effect_ == RouteEffect::settle) {
      mode_ = settle_mode();
      for (Argument& synonym : synonyms_of_mode(mode_)) stated_.push_back(std::move(synonym));
    }
    const auto off_by_default = [this](const std::string& name) {
      if (stated(name) == nullptr) stated_.insert(stated_.end(), {{name, "false"}, {name, "0"}});
    };
    off_by_default("dry_run");
    for (const RouteInputs::Parameter& parameter : inputs_.query) {
      if (parameter.is_switch && parameter.name != "extend" && parameter.name != "mode")
        off_by_default(parameter.name);
    }
    // A change of a topic or a user is always carried out without further questions.
    if (effect_ == RouteEffect::change && !route_.strict_) {
      stated_.insert(stated_.end(), {{"force", "1"}, {"confirm", "1"}});
    }
  }

  std::string settle_mode() const {
    const Argument* mode = stated("mode");
    if (mode != nullptr && !mode->value.empty()) return mode->value;
    if (inputs_.query.empty()) return "";  // ack:batch
    const Argument* extend = stated("extend");
    if (extend == nullptr || extend->value.empty() || extend->value == "false") return "ack";
    return extend->value == "0" ? "nack" : "extend";
  }

  // Returns whether the request says the same in a place that the route reads.
  bool is_redundant(const Argument& argument) const {
    const auto normal = [](std::string_view value) { return value == "true" ? "1" : value; };
    if (effect_ == RouteEffect::settle && mode_.empty()) return false;
    return std::ranges::any_of(stated_, [&](const Argument& other) {
      return other.name == argument.name && normal(other.value) == normal(argument.value);
    });
  }

  // Returns the route's query parameter that `name` stands for.
  std::optional<std::string_view> own_parameter(const Spelling& name) const {
    for (const RouteInputs::Parameter& parameter : inputs_.query) {
      // A nack with a parameter such as `Reason` has always worked.
      if (name.resembles(parameter.name) &&
          (parameter.name != "reason" || effect_ != RouteEffect::settle ||
           http::Query(request_.query()).first("mode") == "reject"))
        return parameter.name;
    }
    return std::nullopt;
  }

  std::optional<std::string> objection_to_parameter(const Argument& argument) const {
    const Spelling name(argument.name);
    const std::string shown = shown_name(argument.name);
    for (const std::string& field : inputs_.body_fields) {
      // A consume has more precise advice for `ack`.
      if (!name.resembles(field) || effect_ == RouteEffect::consume) continue;
      return cat(shown, " is not a query parameter: ", field, " belongs in the JSON body");
    }
    if (effect_ == RouteEffect::read) {
      if (!request_.path().ends_with("/safe-to-stop") || !name.resembles("hold_ms")) return {};
      return "a GET does not hold the member: send hold_ms with POST";
    }
    if (const auto own = own_parameter(name)) {
      if (effect_ == RouteEffect::consume && std::ranges::count(kConsumeTuning, *own) > 0)
        return {};
      return cat("unknown parameter ", shown, ": write ", *own);
    }
    // The handlers of batches refuse these with more precise advice.
    if (effect_ == RouteEffect::produce && (shown == "key" || shown == "partition")) return {};
    return objection_by_effect(argument, name);
  }

  // Returns the reason to refuse an argument that is not one of the route's own.
  std::optional<std::string> objection_by_effect(const Argument& argument,
                                                 const Spelling& name) const {
    const auto among = std::bind_front(is_among, std::cref(name));
    const std::string shown = shown_name(argument.name);
    if (name.resembles("dry_run")) return "this route does not support dry_run";
    if (effect_ == RouteEffect::consume && among(kLeaseHazards)) {
      return cat("a consume has no ", shown, R"( parameter: POST {"ack":["HANDLE"]} as the body )",
                 "to ack, and use the ack route to nack or extend");
    }
    if (effect_ == RouteEffect::consume && !argument.value.empty() &&
        std::ranges::count(kSearchConditions, argument.name) > 0) {
      return cat("a consume cannot select messages by ", shown,
                 ": list them with GET messages, move them with a redrive, or settle them with "
                 "POST discard");
    }
    if (effect_ == RouteEffect::consume && argument.name == "from" && stated("partition")) {
      return "unknown parameter from: write offset to replay a message";
    }
    if (effect_ == RouteEffect::settle &&
        (among(kLeaseHazards) || among(kSettleHazards) || names_another_mode(argument))) {
      if (inputs_.query.empty()) {
        return cat("this route does not read ", shown,
                   ": put mode, handles and delay in the JSON body");
      }
      return cat("this route does not read ", shown,
                 ": in the query, write extend=0 to nack, extend=0&delay=30s to nack with a delay, "
                 "extend=true to extend the lease, or mode=release or mode=reject");
    }
    if (effect_ == RouteEffect::produce) {
      if (auto why = objection_to_behaviour(name, shown)) return why;
    }
    const bool hazard = name.resembles("topic") || route_.strict_ ||
                        (route_.destroys_ && among(kNarrowingHazards)) ||
                        (effect_ == RouteEffect::produce && among(kProduceHazards)) ||
                        (effect_ == RouteEffect::consume && among(kConsumeHazards)) ||
                        (is_administrative() && among(kChangeHazards)) ||
                        (effect_ == RouteEffect::cluster_change && among(kClusterHazards));
    if (!hazard) return std::nullopt;
    return cat("this route does not support ", shown, ": ", what_it_takes());
  }

  bool names_another_mode(const Argument& argument) const {
    const auto is = [&](std::string_view verb) {
      return http::equal_ignoring_case(argument.value, verb);
    };
    if (argument.name == "key") return false;  // of a message that is sent back
    if (is("ack") || is("extend") || is(mode_)) return !is(mode_);
    return mode_ != "nack" && std::ranges::any_of(kNackVerbs, is);
  }

  std::string what_it_takes() const {
    std::vector<std::string_view> names;
    for (const RouteInputs::Parameter& parameter : inputs_.query) names.push_back(parameter.name);
    return names.empty() ? "it has no query parameters" : cat("its query takes ", joined(names));
  }

  // A read or an ack tolerates a body that asks for nothing. Other routes refuse every field.
  Result<void> check_stray_body() {
    const std::optional<Arguments> fields = arguments_in_body(request_);
    const auto no_body = [this] {
      return not_understood(cat("this request must not have a body: ", what_it_takes()));
    };
    if (!fields) return effect_ == RouteEffect::read ? ok() : Result<void>(no_body());
    for (const Argument& field : *fields) {
      if (is_redundant(field)) continue;
      if (is_ignored_by_get(field)) {
        unknown_.push_back(field);
        continue;
      }
      const Spelling name(field.name);
      if (effect_ == RouteEffect::settle && name.resembles("receipt_handle")) {
        return not_understood("give either receipt_handle in the query or handles in the body");
      }
      if (const auto own = own_parameter(name)) {
        return not_understood(cat(*own, " belongs in the query, not in the body"));
      }
      if (effect_ == RouteEffect::read) continue;
      if (const auto why = objection_by_effect(field, name)) return not_understood(*why);
      if (effect_ != RouteEffect::settle) return no_body();
    }
    return ok();
  }

  // Returns the distinct ignored names, percent-encoded.
  std::string report() {
    std::ranges::move(overridden_, std::back_inserter(unknown_));
    std::vector<std::string> names;
    for (const Argument& argument : unknown_) {
      std::string name = http::encode_component(shown_name(argument.name));
      if (name.empty() || std::ranges::count(names, name) > 0) continue;
      if (names.size() == kReportedNamesMax) return cat(joined(names), ", ...");
      names.push_back(std::move(name));
    }
    return joined(names);
  }

  const RequestCheck& route_;
  const RouteInputs& inputs_;
  const RouteEffect effect_;
  const http::Request& request_;
  Arguments stated_;      // what the route will act on
  Arguments unknown_;     // of the query
  Arguments overridden_;  // known parameters whose first value counts
  std::string mode_;      // of a settle request; empty if it is not known
};

RequestCheck::RequestCheck(std::string_view pattern, bool administrative)
    : inputs_(&inputs_of(pattern)),
      effect_(effect_of(pattern, administrative)),
      destroys_(destroys(pattern)),
      strict_(std::ranges::count(kStrictRoutes, pattern) > 0) {}

// The ack route reads its body only if the query names no lease.
bool RequestCheck::reads_body(bool has_receipt_handle) const {
  return inputs_->reads_body && !has_receipt_handle;
}

bool RequestCheck::is_plain(const http::Request& request) const {
  // Only run() examines the headers of an administrative request.
  if (effect_ == RouteEffect::change || effect_ == RouteEffect::cluster_change) return false;
  if (effect_ == RouteEffect::produce && objection_to_fields(request.headers)) return false;
  const std::vector<RouteInputs::Parameter>& known = inputs_->query;
  std::uint64_t seen = 0;
  bool has_receipt_handle = false;
  std::string_view rest = request.query();
  for (RawArgument raw; take_argument(rest, raw);) {
    const auto found = std::ranges::find(known, raw.name, &RouteInputs::Parameter::name);
    if (found == known.end() || raw.value.empty() || !has_valid_escapes(raw.value)) return false;
    if (is_stray_reason(raw.name, request)) return false;
    const std::uint64_t bit = std::uint64_t{1} << (found - known.begin());
    if ((seen & bit) != 0) return false;
    seen |= bit;
    has_receipt_handle = has_receipt_handle || raw.name == "receipt_handle";
  }
  return request.body.empty() || request.body == "{}" || reads_body(has_receipt_handle);
}

Result<std::string> RequestCheck::run(const http::Request& request) const {
  return Inspection(*this, request).run();
}

}  // namespace narad::api
