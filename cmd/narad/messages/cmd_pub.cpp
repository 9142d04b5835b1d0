#include <algorithm>

#include "cmd/narad/common/file.h"
#include "cmd/narad/common/flags.h"
#include "cmd/narad/common/format.h"
#include "cmd/narad/common/message_flags.h"
#include "cmd/narad/common/session.h"
#include "cmd/narad/messages/commands.h"
#include "cmd/narad/messages/header_flags.h"
#include "cmd/narad/messages/pub_lines.h"
#include "internal/core/model/queues/fairness.h"
#include "pkg/base/text.h"
#include "pkg/http/ascii.h"

namespace narad::cli {
namespace {

// Bounds the input that is read into memory. The broker enforces its own message size limit.
constexpr std::size_t kInputBytesMax = std::size_t{64} << 20;

Result<std::string> read_message(const Session& s) {
  if (std::string path = s.args.text("file"); !path.empty()) {
    if (s.args.operand_count() > 1) return refuse("give either MESSAGE or --file, not both");
    return read_whole(path, kInputBytesMax);
  }
  if (s.args.operand_count() > 1 && s.args.operand(1) != "-") return s.args.operand(1);
  return s.terminal.read_all(kInputBytesMax);
}

Result<client::ProduceOptions> read_produce_options(const Arguments& args) {
  client::ProduceOptions options;
  options.key = args.text("key");
  if (std::int64_t p = args.integer("partition"); p >= 0) {
    options.partition = PartitionId(static_cast<std::uint32_t>(p));
  }
  NARAD_TRY(options.headers, parse_header_flags({args.list("header"), args.list("binary-header")}));
  if (args.given("priority")) {
    const auto is_priority = [](const client::Header& header) {
      return http::equal_ignoring_case(header.name, kPriorityHeader);
    };
    if (std::ranges::any_of(options.headers, is_priority))
      return refuse(cat("give either --priority or the header ", kPriorityHeader));
    options.headers.push_back(client::priority_header(static_cast<int>(args.integer("priority"))));
  }
  NARAD_TRY(const DueFlags due, read_due_flags(args));
  options.delay = due.delay;
  options.deliver_at = due.deliver_at;
  for (const char* flag : {"id", "deduplication-id"}) {
    if (!args.given(flag) || (!args.flag("lines") && args.integer("count") <= 1)) continue;
    return refuse(
        cat("--", flag, " names one message, so it cannot be combined with --lines or --count"));
  }
  options.deduplication_id = args.text("deduplication-id");
  if (args.given("deduplication-id") && options.deduplication_id.empty())
    return refuse("--deduplication-id must not be empty");
  if (args.given("id")) {
    NARAD_TRY(options.id, message_id_from(args.text("id")));
  }
  return options;
}

Task<Result<client::Sent>> send_one(Session& s, std::string message,
                                    client::ProduceOptions options) {
  std::vector<client::BatchRecord> records;
  records.push_back({std::move(options.key), std::move(message), std::move(options.headers),
                     options.delay, options.id, options.deliver_at,
                     std::move(options.deduplication_id)});
  auto sent = co_await s.client.send(s.args.operand(0), std::move(records), {options.partition});
  if (!sent) co_return client::about_single_record(sent.error());
  co_return sent;
}

// A user who may not read the topic's settings gets no notice.
Task<void> note_unused_priority(Session& s) {
  const std::string name = s.args.operand(0);
  const auto topic = co_await s.client.topic(name);
  if (!topic || topic.value().fair) co_return;
  complain(s.terminal,
           cat("notice: --priority has no effect in ", name, ", because it is ",
               topic.value().ordered ? "ordered"
                                     : cat("not fair; run: narad topic edit ", name, " --fair")));
}

Task<Result<int>> run_pub(Session& s) {
  NARAD_CO_TRY(client::ProduceOptions options, read_produce_options(s.args));
  if (s.args.given("priority")) co_await note_unused_priority(s);
  if (s.args.flag("lines")) co_return co_await pub_lines(s, std::move(options));
  if (s.args.integer("rate") > 0 && !s.args.given("count")) {
    complain(s.terminal, "notice: --rate has no effect without --count or --lines");
  }
  NARAD_CO_TRY(auto message, read_message(s));
  std::int64_t count = s.args.integer("count");
  if (count <= 1) {
    NARAD_CO_TRY(const client::Sent sent, co_await send_one(s, message, options));
    const client::MessageId id = sent.ids.empty() ? client::MessageId() : sent.ids.front();
    s.terminal.err(cat("accepted (", message.size(), " bytes)",
                       id.empty() ? "" : cat(" id=", id.text()),
                       sent.duplicates.empty() ? "" : "; it was stored before", "\n"));
    print_accepted(s, 1, id.empty() ? "" : id.text(), !sent.duplicates.empty());
    co_return 0;
  }
  std::int64_t rate = s.args.integer("rate");
  Nanos start = s.env.clock.mono();
  for (std::int64_t i = 0; i < count; ++i) {
    if (rate > 0) {
      Nanos due = start + Nanos(static_cast<std::int64_t>(1e9 * static_cast<double>(i) /
                                                          static_cast<double>(rate)));
      Nanos now = s.env.clock.mono();
      if (due > now) co_await sleep_for(s.env, due - now);
    }
    auto sent = co_await send_one(s, message, options);
    if (!sent) co_return sent.error().with_context(cat("message ", i + 1, " of ", count));
  }
  Nanos took = s.env.clock.mono() - start;
  s.terminal.err(cat("accepted ", count, " messages in ", short_duration(took), " (",
                     rate_text(static_cast<std::uint64_t>(count), took), " msg/s)\n"));
  print_accepted(s, static_cast<std::uint64_t>(count), "");
  co_return 0;
}

int pub(const Arguments& a, Terminal& t) { return run_session(a, t, run_pub, {.produces = true}); }

}  // namespace

CommandSpec pub_command() {
  using enum FlagKind;
  return {
      .name = "pub",
      .operands = "TOPIC [MESSAGE]",
      .operands_min = 1,
      .operands_max = 2,
      .summary = "Produce a message, or one for each line of a file",
      .details =
          "Sends MESSAGE, or the contents of --file. If MESSAGE is "
          "omitted or is \"-\", all of standard input is sent as one message.\n\n"
          "When the command prints \"accepted\", the message has been synced to disk. If the topic "
          "has three copies, it is on two nodes. For a single message, that line also has the "
          "message's id.\n\n"
          "  narad pub orders --key customer-42 '{\"order\":1}'\n"
          "  narad pub reminders --delay 10m --header tenant=acme 'call back'\n"
          "  narad pub reminders --deliver-at \"$(date -Is -d tomorrow)\" 'renew'\n\n"
          "A message may have 64 headers, with 32 KiB of names and values in all. The headers and "
          "the schedule apply to every message that the command sends. A message must be due "
          "before the topic's retention deletes it.\n\n"
          "If the topic has a deduplication window, the command repeats a request whose outcome is "
          "unknown for 20 seconds. The topic still stores each message once. With "
          "--deduplication-id, the whole command is safe to repeat within the window.\n\n"
          "With --lines, each line of a file or of standard input is one message, and MESSAGE "
          "is the name of the file. Lines end with LF or CRLF and hold at most 1 MiB. Empty "
          "lines and a UTF-8 byte order mark are skipped. Lines are sent in batches, as soon as "
          "they can be read. The command stops at the first line that fails, and says which "
          "lines were accepted.\n\n"
          "  narad pub orders --lines --file orders.jsonl\n"
          "  tail -f app.log | narad pub logs --lines",
      .flags =
          {{"key", 'k', text, "", "KEY",
            "message key; messages with the same key go to the same partition and keep their "
            "order, except in an ordinary topic while that partition is unavailable"},
           {"partition", 0, integer, "-1", "N", "produce to this partition", kNone, kPartitionMax},
           {"header", 'H', list, "", "NAME=VALUE", "add a text header; may be repeated"},
           {"binary-header", 0, list, "", "NAME=BASE64", "add a binary header; may be repeated"},
           {"priority", 0, integer, "3", "N",
            "in a fair topic, deliver the message before those with a higher number, from 1 to 5",
            kFirstPriority, kLastPriority},
           {"delay", 0, duration, "0", "DURATION",
            "deliver the message only after this time, up to 365d"},
           {"deliver-at", 0, text, "", "TIME",
            "deliver the message only from this time on, in RFC 3339 with Z or an offset"},
           {"id", 0, text, "", "UUID", "id of a single message (default: a new one)"},
           {"deduplication-id", 0, text, "", "ID",
            "store a single message only once within the topic's deduplication window"},
           {"file", 'f', text, "", "PATH", "read the message from this file"},
           {"lines", 0, boolean, "false", "", "send each line of the input as a message"},
           {"count", 0, integer, "1", "N", "send the message N times", 1, kCountMax},
           {"rate", 0, integer, "0", "N",
            "with --count or --lines, send N messages per second (0 = no limit)", 0, kRateMax},
           {"output", 'o', choice, "text", "text|json",
            "with json, also print the number of accepted messages, and the id of a single "
            "one, on standard output"}},
      .connects = true,
      .run = pub};
}

}  // namespace narad::cli
