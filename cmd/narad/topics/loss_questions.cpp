#include "cmd/narad/topics/loss_questions.h"

#include <chrono>

#include "cmd/narad/common/operator.h"
#include "cmd/narad/topics/fanout_notes.h"
#include "cmd/narad/topics/queue_view.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"

namespace narad::cli {
namespace {

struct Unsettled {
  std::uint64_t messages = 0;
  bool complete = true;

  std::string text() const {
    if (!complete && messages == 0) return "an unknown number of unsettled messages";
    return cat(complete ? "" : "at least ", counted(messages, "unsettled message"));
  }
};

Unsettled unsettled_in(const Result<client::TopicInfo>& topic) {
  if (!topic) return {.complete = false};
  Unsettled all;
  for (const client::PartitionStats& p : topic.value().stats) {
    all.messages += p.backlog.value_or(0);
    all.complete = all.complete && p.available() && p.backlog;
  }
  return all;
}

// Returns the words for the messages that a child has still to get from its parent, if any.
Task<std::string> uncopied_text(Session& s, client::TopicInfo child) {
  if (child.parent.empty()) co_return "";
  const auto lag = co_await uncopied_messages(s.client, child.parent, child.name);
  if (!lag) co_return ", and any that its parent has not copied to it yet";
  if (lag.value() == 0) co_return "";
  co_return cat(", and ", lag.value(), " that its parent has not copied to it yet");
}

// Returns a warning if the retention may be shorter and the topic may have unsettled messages.
Task<std::string> uncounted_retention_warning(Session& s, Error why) {
  const auto topic = co_await s.client.topic(s.args.operand(0));
  if (!topic && topic.error().code() == Errc::not_found) co_return "";
  // 0 stands for the server's default, which may be shorter.
  const std::int64_t wanted_ms = s.args.duration("retention") / std::chrono::milliseconds(1);
  if (topic && topic.value().retention_ms != 0 && wanted_ms >= topic.value().retention_ms)
    co_return "";
  const Unsettled unsettled = unsettled_in(topic);
  if (unsettled.complete && unsettled.messages == 0) co_return "";
  co_return cat("warning: the topic has ", unsettled.text(),
                ", and the server did not count how many would expire (", why.text(), ")\n");
}

}  // namespace

Task<Result<client::Answer>> dry_run_edit(Session& s, std::string target, std::string body) {
  target += "?dry_run=true";
  co_return co_await s.client.call(client::kOk, http::Method::patch, std::move(target),
                                   std::move(body));
}

Task<bool> confirm_retention(Session& s, std::string target, std::string body) {
  if (s.args.text("retention") == "forever") co_return true;
  auto answer = co_await dry_run_edit(s, std::move(target), std::move(body));
  const Result<client::TopicInfo> topic =
      answer ? client::decode_topic(std::move(answer.value().body)) : answer.error();
  std::string warnings;
  if (!topic) {
    warnings = co_await uncounted_retention_warning(s, topic.error());
  } else if (const auto& expiring = topic.value().expiring;
             expiring && (expiring->messages > 0 || !expiring->complete)) {
    warnings = topic_warnings(topic.value());
  }
  if (warnings.empty()) co_return true;
  print_err(s.terminal, warnings);
  co_return confirmed(
      s, cat("change the retention of topic ", s.args.operand(0), " on ", s.login.server, "?"));
}

Task<std::string> deletion_question(Session& s) {
  const std::string& name = s.args.operand(0);
  const auto topic = co_await s.client.topic(name);
  const bool missing = !topic && topic.error().code() == Errc::not_found;
  const std::string uncopied = topic ? co_await uncopied_text(s, topic.value()) : "";
  co_return cat("delete topic ", name, " on ", s.login.server, " and all its messages",
                missing ? "" : cat(", including ", unsettled_in(topic).text()), uncopied,
                "? [y/N] ");
}

}  // namespace narad::cli
