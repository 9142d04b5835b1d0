#include "cmd/narad/topics/job_queue.h"

#include <algorithm>

#include "cmd/narad/common/format.h"
#include "cmd/narad/topics/setting_flags.h"
#include "internal/core/model/names.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"
#include "pkg/json/decode.h"
#include "pkg/json/text.h"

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
    return cat(name, " is ", found ? has : "not set", " instead of ",
               asked == "-1" ? "forever" : asked);
  }
  return "";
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
  const std::string& name = s.args.operand(0);
  auto existing = co_await s.client.topic_json(name);
  // Any other obstacle also refuses the creation, with a clearer error.
  if (!existing) co_return false;
  if (s.args.flag("if-not-exists")) co_return true;
  json::Writer w;
  w.begin_object();
  if (s.args.integer("partitions") > 0) w.member("partitions", s.args.integer("partitions"));
  if (s.args.given("parent")) w.member("parent", s.args.text("parent"));
  write_setting_flags(w, s.args, TopicCommand::add);
  NARAD_CO_TRY(const auto wanted,
               json::Document::parse(w.end_object().take(), json::kBodyDepthMax));
  NARAD_CO_TRY(const auto topic,
               json::Document::parse(std::move(existing.value()), json::kPayloadDepthMax));
  const std::string difference = !s.args.text("schema").empty() && !topic.root().find("schema")
                                     ? "it has no schema"
                                     : first_difference(wanted.root(), topic.root());
  if (difference.empty()) co_return true;
  co_return Error(Errc::conflict, cat("topic ", name, " exists with other settings (", difference,
                                      "), so nothing was changed; see narad help topic edit"));
}

Task<Result<bool>> add_dead_letter_topic(Session& s) {
  if (s.args.integer("max-deliveries") == 0) co_return false;
  const std::string name = s.args.text("dead-letter-topic");
  if (co_await s.client.topic_json(name)) co_return false;
  json::Writer w;
  w.begin_object().member("name", name).member("partitions", 1);
  write_setting_flags(w, s.args, TopicCommand::add,
                      {"retention", "keep-acked", "replication-factor", "min-in-sync"});
  const auto created = co_await s.client.call(client::kCreated, http::Method::post, "/v1/topics",
                                              w.end_object().take(), "application/json");
  // Another run may have created it meanwhile.
  if (created || co_await s.client.topic_json(name)) co_return bool(created);
  co_return created.error().with_context(cat("creating the dead-letter topic ", name));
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
