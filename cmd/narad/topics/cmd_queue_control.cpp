// The `narad topic` commands that act on one message, pause and resume a topic, and list its
// consumers.
#include "cmd/narad/common/flags.h"
#include "cmd/narad/common/format.h"
#include "cmd/narad/common/message_flags.h"
#include "cmd/narad/common/operator.h"
#include "cmd/narad/topics/commands.h"
#include "cmd/narad/topics/queue_view.h"
#include "pkg/base/text.h"
#include "pkg/json/writer.h"

namespace narad::cli {
namespace {

struct ChosenMessage {
  std::string topic;
  client::MessageId id{};
  client::MessageLocation location{};
};

Result<ChosenMessage> chosen_message(const Arguments& args) {
  ChosenMessage m{args.operand(0)};
  NARAD_TRY(m.id, message_id_from(args.operand(1)));
  if (args.given("partition")) {
    m.location.partition = PartitionId(static_cast<std::uint32_t>(args.integer("partition")));
  }
  if (args.given("offset")) {
    if (!m.location.partition) return refuse("--offset needs --partition");
    m.location.offset = Offset(static_cast<std::uint64_t>(args.integer("offset")));
  }
  return m;
}

Task<Result<int>> show_one_message(Session& s) {
  NARAD_CO_TRY(const ChosenMessage m, chosen_message(s.args));
  const auto request = [&] { return s.client.message(m.topic, m.id, m.location); };
  NARAD_CO_TRY(const auto found, co_await despite_rate_limit<client::Peeked>(s, request));
  print_out(s.terminal,
            s.args.text("output") == "json"
                ? peeked_json(found) + '\n'
                : peeked_text(found, local_utc_offset_s(), s.terminal.out_is_terminal()));
  co_return 0;
}

// `done` is "deleted" or "rescheduled".
Result<int> report_message_change(Session& s, const ChosenMessage& m, const Result<void>& changed,
                                  std::string_view done) {
  if (!changed) {
    const Error& error = changed.error();
    if (!client::may_have_taken_effect(error)) return error;
    return error.with_text(cat(error.text(), "; the message may have been ", done,
                               ", and the command is safe to repeat"));
  }
  if (s.args.text("output") == "json") {
    json::Writer w;
    w.begin_object().member("topic", m.topic).member("id", m.id.text()).member(done, true);
    print_json(s.terminal, w.end_object().take());
  } else {
    print_out(s.terminal, cat(done, " message ", m.id.text(), " of ", m.topic, "\n"));
  }
  return 0;
}

Task<Result<int>> delete_one_message(Session& s) {
  NARAD_CO_TRY(const ChosenMessage m, chosen_message(s.args));
  const auto request = [&] { return s.client.delete_message(m.topic, m.id, m.location); };
  const Result<void> deleted = co_await despite_rate_limit<void>(s, request);
  co_return report_message_change(s, m, deleted, "deleted");
}

Task<Result<int>> reschedule_one_message(Session& s) {
  NARAD_CO_TRY(const ChosenMessage m, chosen_message(s.args));
  if (!s.args.given("delay") && !s.args.given("deliver-at")) {
    co_return refuse("give --delay or --deliver-at; --delay 0 means now");
  }
  NARAD_CO_TRY(const DueFlags due, read_due_flags(s.args));
  const bool force = s.args.flag("force");
  const auto request = [&] {
    if (due.deliver_at)
      return s.client.reschedule(m.topic, m.id, *due.deliver_at, m.location, force);
    return s.client.reschedule(m.topic, m.id, due.delay, m.location, force);
  };
  const Result<void> changed = co_await despite_rate_limit<void>(s, request);
  co_return report_message_change(s, m, changed, "rescheduled");
}

Task<Result<int>> set_topic_paused(Session& s, bool paused) {
  const std::string& name = s.args.operand(0);
  const auto request = [&] {
    return paused ? s.client.pause_topic(name) : s.client.resume_topic(name);
  };
  const auto topic = co_await despite_rate_limit<client::TopicInfo>(s, request);
  const std::string_view done = paused ? "paused" : "resumed";
  if (!topic) {
    const Error& error = topic.error();
    if (!client::may_have_taken_effect(error)) co_return error;
    co_return error.with_text(cat(error.text(), "; the topic may have been ", done));
  }
  if (s.args.text("output") == "json") {
    json::Writer w;
    w.begin_object().member("topic", name).member("paused", paused);
    print_json(s.terminal, w.end_object().take());
  } else {
    print_out(s.terminal, cat(done, ' ', name, "\n"));
  }
  for (const std::string& warning : topic.value().warnings)
    complain(s.terminal, "warning: " + warning);
  co_return 0;
}

Task<Result<int>> pause_deliveries(Session& s) { return set_topic_paused(s, true); }
Task<Result<int>> resume_deliveries(Session& s) { return set_topic_paused(s, false); }

Task<Result<int>> list_topic_consumers(Session& s) {
  const auto request = [&] { return s.client.consumers(s.args.operand(0)); };
  NARAD_CO_TRY(const auto list, co_await despite_rate_limit<client::ConsumerList>(s, request));
  if (s.args.text("output") == "json") {
    print_json(s.terminal, consumers_json(list));
  } else {
    print_out(s.terminal, consumer_table(list, s.terminal.out_is_terminal()));
  }
  for (const std::string& line : consumer_list_gaps(list)) complain(s.terminal, line);
  co_return list.unavailable_nodes.empty() ? 0 : 1;
}

template <Task<Result<int>> (*kBody)(Session&)>
int in_a_session(const Arguments& a, Terminal& t) {
  return run_session(a, t, kBody);
}

constexpr FlagSpec kMessagePartition = {"partition",
                                        0,
                                        FlagKind::integer,
                                        "0",
                                        "N",
                                        "look in this partition first (default: search all)",
                                        0,
                                        kPartitionMax};
constexpr FlagSpec kMessageOffset = {
    "offset",
    0,
    FlagKind::integer,
    "0",
    "OFFSET",
    "with --partition, look at this offset first (default: search the partition)"};

}  // namespace

CommandSpec topic_message_command() {
  return {.name = "message",
          .operands = "TOPIC ID",
          .operands_min = 2,
          .operands_max = 2,
          .summary = "Show the unacked message with an id, without leasing it",
          .details =
              "Prints the message as narad topic peek does. ID is the UUID that narad pub "
              "and narad topic peek print.\n\n"
              "The exit status is 1 if the message is unknown, settled or expired (http 404), or "
              "if the search is incomplete (http 503). The search ends after 10 seconds. To avoid "
              "it, give --partition and --offset.",
          .flags = {kMessagePartition, kMessageOffset, kTextOutput},
          .connects = true,
          .run = in_a_session<show_one_message>};
}

CommandSpec topic_delete_message_command() {
  return {
      .name = "delete-message",
      .operands = "TOPIC ID",
      .operands_min = 2,
      .operands_max = 2,
      .summary = "Discard the unacked message with an id",
      .details =
          "Settles the message, whatever its state, so that no further consumer gets "
          "it. A consumer that holds its lease is not stopped. Fan-out children keep their "
          "copies. It cannot be undone: a topic with --keep-acked may free the message at once.\n\n"
          "All of the topic's messages with that id are deleted. However, if the command finds one "
          "at the given --partition and --offset, it does not search for others.\n\n"
          "The exit status is 1 if the message is unknown, settled or expired (http "
          "404), or if the result is not certain (http 503).",
      .flags = {kMessagePartition, kMessageOffset, kTextOutput},
      .connects = true,
      .run = in_a_session<delete_one_message>};
}

CommandSpec topic_reschedule_command() {
  using enum FlagKind;
  return {
      .name = "reschedule",
      .operands = "TOPIC ID",
      .operands_min = 2,
      .operands_max = 2,
      .summary = "Change when the message with an id is due",
      .details =
          "Give either --delay or --deliver-at. The message must be delayed or ready, "
          "and must be due before the topic's retention deletes it. It keeps its "
          "delivery count.\n\n"
          "With --force, the command also reschedules a leased message. The lease then ends, and "
          "does not count as a delivery. Its consumer is not stopped, so the job may run twice.\n\n"
          "  narad topic reschedule jobs $id --delay 0\n"
          "  narad topic reschedule jobs $id --deliver-at \"$(date -Is -d tomorrow)\"\n\n"
          "The exit status is 1 if the message is unknown, settled or expired (http "
          "404), if it is exhausted, or leased without --force (http 409), or if the "
          "result is not certain (http 503).",
      .flags = {{"delay", 0, duration, "0", "DURATION",
                 "make the message due after this time, up to 365d (0 = now)"},
                {"deliver-at", 0, text, "", "TIME",
                 "make the message due at this time, in RFC 3339 with Z or an offset"},
                {"force", 0, boolean, "false", "", "end the lease of a leased message"},
                kMessagePartition,
                kMessageOffset,
                kTextOutput},
      .connects = true,
      .run = in_a_session<reschedule_one_message>};
}

CommandSpec topic_pause_command() {
  return {.name = "pause",
          .operands = "TOPIC",
          .operands_min = 1,
          .operands_max = 1,
          .summary = "Stop the deliveries of a topic",
          .details =
              "A paused topic accepts messages and acks, and grants no new lease until "
              "narad topic resume. Delays, dead letters, redrives, fan-out and retention go "
              "on, so messages can expire during a long pause.",
          .flags = {kTextOutput},
          .connects = true,
          .run = in_a_session<pause_deliveries>};
}

CommandSpec topic_resume_command() {
  return {.name = "resume",
          .operands = "TOPIC",
          .operands_min = 1,
          .operands_max = 1,
          .summary = "Start the deliveries of a paused topic again",
          .flags = {kTextOutput},
          .connects = true,
          .run = in_a_session<resume_deliveries>};
}

CommandSpec topic_consumers_command() {
  return {.name = "consumers",
          .operands = "TOPIC",
          .operands_min = 1,
          .operands_max = 1,
          .summary = "List who has polled a topic in the last five minutes",
          .details =
              "Covers every node and the SQS endpoint. Only the topic's owner and admins "
              "may ask.\n\n"
              "CLIENT is the consumer's X-Narad-Client header, or else its User-Agent. "
              "Workers with the same user, client and address are one entry. WAITING counts "
              "the polls in progress. DELIVERIES starts again after a node's restart or "
              "five idle minutes.\n\n"
              "The exit status is 1 if a node does not report. The consumers of the others "
              "are still listed.",
          .flags = {kTextOutput},
          .connects = true,
          .run = in_a_session<list_topic_consumers>};
}

}  // namespace narad::cli
