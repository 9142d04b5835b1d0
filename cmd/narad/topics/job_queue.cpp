#include "cmd/narad/topics/job_queue.h"

#include <algorithm>
#include <optional>
#include <vector>

#include "cmd/narad/common/format.h"
#include "cmd/narad/topics/setting_flags.h"
#include "internal/core/model/names.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"
#include "pkg/json/decode.h"
#include "pkg/json/text.h"
#include "pkg/reasons/reasons.h"

namespace narad::cli {
namespace {

using std::chrono::milliseconds;

constexpr Nanos kJobBackoffMax = std::chrono::hours(1);

std::string kept_text(const client::TopicInfo& topic) {
  const auto duration = [](std::int64_t ms) { return readable_duration(milliseconds(ms)); };
  const client::KeepAcked& acked = topic.keep_acked;
  using Mode = client::KeepAcked::Mode;
  return cat(topic.retention_ms <= 0 ? "wait forever"
                                     : cat("are deleted after ", duration(topic.retention_ms)),
             ", and finished ones are ",
             acked.mode == Mode::off       ? "kept as long"
             : acked.mode == Mode::forever ? "kept forever"
                                           : cat("freed after ", duration(acked.ms)));
}

std::string backoff_text(const client::TopicInfo& topic) {
  if (topic.redelivery_backoff_ms == 0) return "at once";
  std::string text = cat("after ", readable_duration(milliseconds(topic.redelivery_backoff_ms)));
  if (topic.redelivery_backoff_multiplier <= 1) return text;
  json::Writer multiplier;
  multiplier.value(topic.redelivery_backoff_multiplier);
  text += cat("; each further wait is ", multiplier.take(), " times as long");
  if (topic.redelivery_backoff_max_ms == 0) return text;
  return cat(text, ", up to ", readable_duration(milliseconds(topic.redelivery_backoff_max_ms)));
}

// Returns the first setting of the request that the topic does not have, or "". A topic leaves out
// the settings that are off, and writes a retention of forever as 0.
std::string first_difference(json::Value wanted, json::Value topic) {
  for (std::size_t i = 0; i < wanted.size(); ++i) {
    const auto [name, value] = wanted.member(i);
    const std::optional<json::Value> found = topic.find(name);
    const std::string_view asked = value.raw(), has = found ? found->raw() : "";
    const bool is_off =
        asked == "0" || asked == "1" || asked == "null" || asked == "false" || asked == R"("")";
    const bool is_same =
        asked == has || (!found && is_off) ||
        (name == "retention_ms" && asked == "-1" && has == "0") ||
        (asked == R"("retention")" && (!found || topic.find("keep_acked_follows_retention")));
    if (is_same) continue;
    const bool counts_copies = name == "replication_factor" || name == "min_in_sync";
    const std::string_view unset = counts_copies ? "1" : "not set";
    return cat(name, " is ", found ? has : unset, " instead of ",
               asked == "-1" ? "forever" : asked);
  }
  return "";
}

Error other_settings(std::string_view topic_text, std::string_view difference) {
  return {Errc::conflict, cat(topic_text, " exists with other settings (", difference,
                              "), so nothing was changed; see narad help topic edit")};
}

// Fails unless the topic has the settings of the request body `wanted_json`.
Result<void> check_same_settings(std::string_view topic_text, std::string wanted_json,
                                 std::string topic_json) {
  NARAD_TRY(const auto wanted, json::Document::parse(std::move(wanted_json), json::kBodyDepthMax));
  NARAD_TRY(const auto topic, json::Document::parse(std::move(topic_json), json::kPayloadDepthMax));
  const std::string difference = first_difference(wanted.root(), topic.root());
  if (difference.empty()) return ok();
  return other_settings(topic_text, difference);
}

// Returns the settings that the queue shares with its dead-letter topic, as an open request body.
// `copies` counts unless it is 0 or the flag names a number.
json::Writer shared_settings(const Arguments& args, std::uint64_t copies) {
  json::Writer w;
  w.begin_object();
  write_setting_flags(w, args, TopicCommand::add,
                      {"retention", "keep-acked", "replication-factor", "min-in-sync"});
  if (copies != 0 && args.integer("replication-factor") == 0)
    w.member("replication_factor", copies);
  return w;
}

// Returns the settings that make a topic a job queue, or its dead-letter topic.
std::string essential_settings(const Arguments& args, bool of_queue) {
  json::Writer w;
  w.begin_object();
  write_setting_flags(w, args, TopicCommand::add, {"retention"});
  if (of_queue) write_setting_flags(w, args, TopicCommand::add, {"dead-letter-topic"});
  return w.end_object().take();
}

std::string queue_settings(const Arguments& args) {
  json::Writer w;
  w.begin_object();
  if (args.integer("partitions") > 0) w.member("partitions", args.integer("partitions"));
  if (args.given("parent")) w.member("parent", args.text("parent"));
  write_setting_flags(w, args, TopicCommand::add);
  return w.end_object().take();
}

// Returns the copies of a dead-letter topic if no flag names them, or 0 if the server does not say.
// They are those that its queue gets, unless that is a replica.
Task<Result<std::uint64_t>> default_copies(Session& s) {
  if (!s.args.text("parent").empty() && !s.args.flag("replica")) {
    // If the parent cannot be read, the creation of the queue says why.
    const auto parent = co_await s.client.topic(s.args.text("parent"));
    if (parent) co_return std::max<std::uint64_t>(parent.value().replication_factor, 1);
  }
  NARAD_CO_TRY(auto answer, co_await s.client.call(client::kOk, http::Method::get, "/v1/whoami"));
  NARAD_CO_TRY(const auto node, json::Document::parse(std::move(answer.body), json::kBodyDepthMax));
  const std::optional<json::Value> copies = node.root().find("default_replication_factor");
  co_return copies ? parse_number<std::uint64_t>(copies->raw()).value_or(0) : 0;
}

Task<Result<client::Answer>> post_topic(Session& s, std::string body) {
  return s.client.call(client::kCreated, http::Method::post, "/v1/topics", std::move(body),
                       "application/json");
}

// Returns whether the dead-letter topic exists. Fails if it has other settings than it would get.
Task<Result<bool>> has_dead_letter_topic(Session& s, std::uint64_t copies) {
  const std::string name = s.args.text("dead-letter-topic");
  const auto existing = co_await s.client.topic_json(name);
  if (!existing) co_return false;
  NARAD_CO_TRY(check_same_settings(cat("the dead-letter topic ", name),
                                   shared_settings(s.args, copies).end_object().take(),
                                   existing.value()));
  co_return true;
}

// Returns whether this call has created it.
Task<Result<bool>> add_dead_letter_topic(Session& s, std::uint64_t copies) {
  const std::string name = s.args.text("dead-letter-topic");
  json::Writer w = shared_settings(s.args, copies);
  std::string body = w.member("name", name).member("partitions", 1).end_object().take();
  const auto created = co_await post_topic(s, std::move(body));
  if (created) co_return true;
  // Another run may have created it meanwhile.
  NARAD_CO_TRY(const bool exists, co_await has_dead_letter_topic(s, copies));
  if (exists) co_return false;
  co_return created.error().with_context(cat("creating the dead-letter topic ", name));
}

}  // namespace

Result<Arguments> with_job_settings(Arguments args) {
  const std::string& name = args.operand(0);
  NARAD_TRY(validate_topic_name(name));
  args.assume("retention", "forever");
  args.assume("keep-acked", "1h");
  args.assume("redelivery-backoff", "1s");
  if (const Nanos first = args.duration("redelivery-backoff"); first > Nanos(0)) {
    args.assume("redelivery-backoff-multiplier", "3");
    args.assume("redelivery-backoff-max", format_duration(std::max(first, kJobBackoffMax)));
  }
  args.assume("max-deliveries", "10");
  if (args.integer("max-deliveries") == 0) return args;
  args.assume("dead-letter-topic", name + "-dead");
  const std::string dead = args.text("dead-letter-topic");
  if (dead == name) return refuse("--dead-letter-topic must name another topic");
  if (const auto valid = validate_topic_name(dead); !valid)
    return valid.error().with_context("the dead-letter topic; name one with --dead-letter-topic");
  return args;
}

Task<Result<bool>> is_job_queue_complete(Session& s) {
  const Arguments& args = s.args;
  const auto existing = co_await s.client.topic_json(args.operand(0));
  // Any other obstacle also refuses the creation, with a clearer error.
  if (!existing) co_return false;
  NARAD_CO_TRY(const client::TopicInfo queue, client::decode_topic(existing.value()));
  const std::string queue_text = cat("topic ", queue.name);
  const bool may_be_tuned = args.flag("if-not-exists");
  if (!may_be_tuned && !args.text("schema").empty() && queue.schema.empty())
    co_return other_settings(queue_text, "it has no schema");
  NARAD_CO_TRY(check_same_settings(
      queue_text, may_be_tuned ? essential_settings(args, true) : queue_settings(args),
      existing.value()));
  if (args.integer("max-deliveries") == 0) co_return true;
  if (queue.dead_letter_topic_deleted)
    co_return other_settings(queue_text, "its dead-letter topic was deleted");
  const std::string dead_text = cat("the dead-letter topic ", queue.dead_letter_topic);
  const auto dead = co_await s.client.topic_json(queue.dead_letter_topic);
  if (!dead) co_return dead.error().with_context(dead_text);
  // A replica has one copy, which is too few for its dead letters.
  const std::uint64_t copies = queue.replica ? 0 : queue.replication_factor;
  std::string wanted = may_be_tuned ? essential_settings(args, false)
                                    : shared_settings(args, copies).end_object().take();
  NARAD_CO_TRY(check_same_settings(dead_text, std::move(wanted), dead.value()));
  co_return true;
}

Task<Result<client::Answer>> add_job_queue(Session& s, std::string body) {
  if (s.args.integer("max-deliveries") == 0) co_return co_await post_topic(s, std::move(body));
  const std::string dead = s.args.text("dead-letter-topic");
  NARAD_CO_TRY(const std::uint64_t copies, co_await default_copies(s));
  NARAD_CO_TRY(const bool has_target, co_await has_dead_letter_topic(s, copies));
  // The server checks nearly all settings before it looks for the dead-letter topic.
  auto created = co_await post_topic(s, body);
  if (created || has_target || created.error().code() != Errc::invalid_argument ||
      created.error().has(reasons::kInvalidSettings))
    co_return created;
  NARAD_CO_TRY(const bool has_added, co_await add_dead_letter_topic(s, copies));
  created = co_await post_topic(s, std::move(body));
  // It stays, because another queue may have adopted it.
  if (!created && has_added) {
    complain(s.terminal, cat("notice: the dead-letter topic ", dead,
                             " was created; repeat the command, or remove that topic"));
  }
  co_return created;
}

Task<std::string> job_queue_note(Session& s) {
  const auto found = co_await s.client.topic(s.args.operand(0));
  if (!found) co_return "";
  const client::TopicInfo& topic = found.value();
  std::string note =
      cat(topic.name, s.args.flag("if-not-exists") ? " has these settings" : " is a job queue",
          ":\n  Its jobs ", kept_text(topic), ".\n  A failed job comes again ", backoff_text(topic),
          ".\n");
  const std::string protection =
      topic.is_protected
          ? "  It is protected.\n"
          : cat("  To guard it against a wrong deletion or purge, run narad topic edit ",
                topic.name, " --protected.\n");
  if (topic.max_deliveries == 0)
    co_return cat(note, "  There is no limit on its deliveries.\n", protection);
  note += cat("  After ", counted(topic.max_deliveries, "delivery", "deliveries"), ", it goes to ",
              topic.dead_letter_topic, ".\n");
  if (const auto dead = co_await s.client.topic(topic.dead_letter_topic)) {
    note += cat("  Its dead letters ", kept_text(dead.value()), ".\n");
    if (topic.is_protected && !dead.value().is_protected) {
      co_return cat(note,
                    "  It is protected. To protect its dead letters too, run narad topic edit ",
                    topic.dead_letter_topic, " --protected.\n");
    }
  }
  co_return note + protection;
}

}  // namespace narad::cli
