#include "cmd/narad/topics/loss_questions.h"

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

}  // namespace

Task<Result<client::Answer>> dry_run_edit(Session& s, std::string target, std::string body) {
  target += "?dry_run=true";
  co_return co_await s.client.call(client::kOk, http::Method::patch, std::move(target),
                                   std::move(body));
}

Task<Result<void>> confirm_retention(Session& s, LossConsent& consent, std::string target,
                                     std::string body) {
  if (consent.is_given() || !s.args.given("retention") || s.args.text("retention") == "forever")
    co_return ok();
  NARAD_CO_TRY(client::Answer answer, co_await dry_run_edit(s, std::move(target), std::move(body)));
  NARAD_CO_TRY(const client::TopicInfo topic, client::decode_topic(std::move(answer.body)));
  if (!topic.expiring || (topic.expiring->messages == 0 && topic.expiring->complete))
    co_return ok();
  co_return consent.ask(topic_warnings(topic));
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
