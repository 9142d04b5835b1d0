// `narad topic peek`, `purge` and `discard`.
#include <algorithm>
#include <map>

#include "cmd/narad/common/flags.h"
#include "cmd/narad/common/format.h"
#include "cmd/narad/common/operator.h"
#include "cmd/narad/topics/commands.h"
#include "cmd/narad/topics/filter_flags.h"
#include "cmd/narad/topics/queue_view.h"
#include "internal/core/model/queues/queue.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"
#include "pkg/json/writer.h"
#include "pkg/reasons/reasons.h"

namespace narad::cli {
namespace {

// Prints the messages of a peek as they arrive, so that a long list needs no memory.
class PeekPrinter {
 public:
  explicit PeekPrinter(Session& s)
      : terminal_(s.terminal),
        format_(s.args.text("output")),
        limit_(static_cast<std::uint64_t>(s.args.integer("limit"))) {}

  // Asks for one message more than the limit, which shows whether the list is truncated.
  std::uint32_t page_size() const {
    if (limit_ == 0 || limit_ - printed_ >= client::kPeekMax) return client::kPeekMax;
    return static_cast<std::uint32_t>(limit_ - printed_ + 1);
  }

  // Returns whether more messages are wanted.
  bool print(const client::PeekPage& page) {
    for (const client::UnreadPartition& p : page.unavailable_partitions)
      unread_[p.partition] = p.error;
    if (page.examined) examined_ = examined_.value_or(0) + *page.examined;
    std::string out;
    for (const client::Peeked& peeked : page.messages) {
      truncated_ = limit_ != 0 && printed_ == limit_;
      if (truncated_) break;
      if (format_ == "json") {
        out += cat(printed_ == 0 ? kJsonStart : ",", "\n", peeked_json(peeked));
      } else if (format_ == "jsonl") {
        out += cat(peeked_json(peeked), "\n");
      } else {
        out += peeked_text(peeked, utc_offset_s_, terminal_.out_is_terminal());
      }
      ++printed_;
    }
    print_out(terminal_, out);
    return !truncated_ && !terminal_.out_failed();
  }

  // Returns the exit status.
  int finish() {
    json::Writer unread;
    unread.begin_array();
    for (const auto& [partition, error] : unread_) {
      complain(terminal_,
               cat("partition ", partition, " cannot be read: ", printable(error, false)));
      unread.begin_object().member("partition", partition).member("error", error).end_object();
    }
    if (format_ == "json") {
      print_out(terminal_, cat(printed_ == 0 ? kJsonStart : "\n", R"(],"truncated":)",
                               truncated_ ? "true" : "false", R"(,"unavailable_partitions":)",
                               unread.end_array().take(), "}\n"));
    } else {
      terminal_.err(cat(counted(printed_, "message"), examined_ ? cat(" among ", *examined_) : "",
                        truncated_ ? "; there are more, which --limit 0 lists" : "", "\n"));
    }
    return unread_.empty() ? 0 : 1;
  }

 private:
  static constexpr const char* kJsonStart = R"({"messages":[)";

  Terminal& terminal_;
  const std::string format_;
  const std::uint64_t limit_;  // 0: none
  const std::int64_t utc_offset_s_ = local_utc_offset_s();
  std::uint64_t printed_ = 0;
  std::optional<std::uint64_t> examined_;  // by a search
  bool truncated_ = false;
  std::map<PartitionId, std::string> unread_;
};

Task<Result<client::PeekPage>> peek_page(Session& s, client::PeekOptions options) {
  for (const Deadline end = Deadline::after(s.env, kRetryTimeout);;) {
    auto page = co_await s.client.peek(s.args.operand(0), options);
    if (page || !co_await waited_out(s, page.error(), end)) co_return page;
  }
}

Task<Result<int>> peek_topic(Session& s) {
  client::PeekOptions options{.state = s.args.text("state")};
  if (s.args.given("partition")) {
    options.partition = PartitionId(static_cast<std::uint32_t>(s.args.integer("partition")));
  }
  NARAD_CO_TRY(options.filter, read_filter_flags(s.args));
  PeekPrinter printer(s);
  do {
    options.limit = printer.page_size();
    const Result<client::PeekPage> read = co_await peek_page(s, options);
    if (!read && options.partition && read.error().code() == Errc::invalid_argument)
      co_return read.error().with_context(cat(s.args.operand(0), '/', *options.partition));
    NARAD_CO_TRY(const client::PeekPage page, read);
    if (!printer.print(page)) break;
    options.page_token = page.next_page_token;
  } while (!options.page_token.empty());
  co_return printer.finish();
}

// Sends the request, and prints the obstacles.
Task<Result<client::Purged>> request_purge(Session& s, client::PurgeOptions options) {
  for (const Deadline end = Deadline::after(s.env, kRetryTimeout);;) {
    auto purged = co_await s.client.purge(s.args.operand(0), options);
    if (purged) {
      for (const std::string& obstacle : purged.value().obstacles) {
        complain(s.terminal, printable(obstacle, false));
      }
      co_return purged;
    }
    const Error& error = purged.error();
    if (co_await waited_out(s, error, end)) continue;
    if (error.has(reasons::kPurgeIncomplete)) {
      co_return error.with_text(cat(error.text(), " with --partial"));
    }
    if (options.dry_run || error.code() != Errc::unknown_outcome) co_return purged;
    co_return error.with_text(cat(error.text(), "; the topic may have been purged"));
  }
}

// Returns the exit status.
int report_purge(Session& s, const client::Purged& purged, std::string_view text) {
  if (s.args.text("output") == "json") {
    json::Writer w;
    w.begin_object().member("topic", s.args.operand(0)).member("dry_run", s.args.flag("dry-run"));
    w.member("messages", purged.messages).member("complete", purged.complete());
    print_json(s.terminal, w.end_object().take());
  } else {
    print_out(s.terminal, text);
  }
  return purged.complete() ? 0 : 1;
}

// The question goes to standard output, unless that is for JSON.
bool user_agrees(Session& s, std::string_view question) {
  (s.args.text("output") == "json" ? print_err : print_out)(s.terminal, cat(question, " [y/N] "));
  const std::string answer = s.terminal.read_line();
  return answer == "y" || answer == "Y" || answer == "yes";
}

std::string amount_text(const Session& s, const client::Purged& found) {
  return cat(found.complete() ? "" : "at least ", counted(found.messages, "message"), " from ",
             s.args.operand(0));
}

Task<Result<int>> purge_topic(Session& s) {
  const std::string& name = s.args.operand(0);
  const bool dry_run = s.args.flag("dry-run");
  if (dry_run || !(s.args.flag("yes") || s.args.flag("force"))) {
    NARAD_CO_TRY(const client::Purged found, co_await request_purge(s, {.dry_run = true}));
    const std::string what = amount_text(s, found);
    if (dry_run) co_return report_purge(s, found, cat("would purge ", what, "\n"));
    if (!user_agrees(s, cat("purge ", what, ", and any that arrive before you answer?")))
      co_return refuse("aborted");
  }
  const client::PurgeOptions options{.partial = s.args.flag("partial"),
                                     .forget_ids = s.args.flag("forget-ids")};
  NARAD_CO_TRY(const client::Purged purged, co_await request_purge(s, options));
  co_return report_purge(s, purged,
                         cat("purged ", counted(purged.messages, "message"), " from ", name,
                             purged.complete() ? "" : "; the purge is incomplete", "\n"));
}

// Sends the request, and prints the obstacles.
Task<Result<client::Purged>> request_discard(Session& s, client::DiscardOptions options) {
  const auto request = [&] { return s.client.discard(s.args.operand(0), options); };
  auto discarded = co_await despite_rate_limit<client::Purged>(s, request);
  if (discarded) {
    for (const std::string& obstacle : discarded.value().obstacles)
      complain(s.terminal, printable(obstacle, false));
  } else if (!options.dry_run && discarded.error().code() == Errc::unknown_outcome) {
    co_return discarded.error().with_text(
        cat(discarded.error().text(), "; some messages may have been discarded"));
  }
  co_return discarded;
}

Task<Result<int>> discard_messages(Session& s) {
  // Only the last value would count, and the discard would lose a condition.
  for (const char* flag : {"key", "source", "reason", "contains", "cause", "state", "partition"}) {
    if (s.args.list(flag).size() > 1) co_return refuse(cat("--", flag, " may be given only once"));
  }
  client::DiscardOptions options{.state = s.args.text("state"), .dry_run = true};
  if (s.args.given("state") && std::ranges::none_of(kMessageStates, [&](MessageState state) {
        return options.state == to_string(state);
      }))
    co_return refuse("--state must be ready, leased, delayed or exhausted");
  NARAD_CO_TRY(options.filter, read_filter_flags(s.args));
  if (options.filter.empty()) {
    co_return refuse(
        "give --key, --source, --reason, --contains or --cause; to settle every message, use narad "
        "topic purge");
  }
  if (s.args.given("partition"))
    options.partition = PartitionId(static_cast<std::uint32_t>(s.args.integer("partition")));
  if (s.args.flag("dry-run") || !s.args.flag("yes")) {
    NARAD_CO_TRY(const client::Purged found, co_await request_discard(s, options));
    const std::string what = amount_text(s, found);
    if (s.args.flag("dry-run")) co_return report_purge(s, found, cat("would discard ", what, "\n"));
    if (!user_agrees(s, cat("discard ", what, ", and any that match before you answer?")))
      co_return refuse("aborted");
  }
  options.dry_run = false;
  NARAD_CO_TRY(const client::Purged done, co_await request_discard(s, options));
  co_return report_purge(
      s, done,
      cat("discarded ", amount_text(s, done),
          done.complete() ? "" : "; others may be left, so repeat the command later", "\n"));
}

int topic_discard(const Arguments& a, Terminal& t) { return run_session(a, t, discard_messages); }
int topic_peek(const Arguments& a, Terminal& t) { return run_session(a, t, peek_topic); }
int topic_purge(const Arguments& a, Terminal& t) { return run_session(a, t, purge_topic); }

}  // namespace

CommandSpec topic_peek_command() {
  using enum FlagKind;
  return {
      .name = "peek",
      .operands = "NAME",
      .operands_min = 1,
      .operands_max = 1,
      .summary = "List the unacked messages of a topic without leasing them",
      .details =
          "Lists the messages by partition and offset, each with its state, deliveries, id and "
          "headers. A dead letter also shows where it came from and why. On a terminal and in "
          "JSON, the list also shows who holds a lease, and the reason for the last nack. "
          "Consumers are not affected.\n\n"
          "  narad topic peek orders-dlq --source orders --reason timeout\n"
          "  narad topic peek orders --state delayed --limit 0 -o jsonl\n\n"
          "A delayed message waits for the end of its delay or of a backoff. An exhausted message "
          "waits to be moved to the dead-letter topic. In an ordered topic, a ready message is "
          "shown as behind its key if it waits for another message with that key.\n\n"
          "The exit status is 1 if a partition cannot be read. The others are still listed.",
      .flags = with_filter_flags(
          {{"partition", 0, integer, "0", "N", "list only this partition (default: all)", 0,
            kPartitionMax},
           {"state", 0, choice, "", "ready|leased|delayed|exhausted",
            "list only the messages in this state"},
           {"limit", 0, integer, "100", "N", "list at most N messages (0 = all)"},
           {"output", 'o', choice, "text", "text|json|jsonl",
            "output format; json prints one document, and jsonl one message on each line"}}),
      .connects = true,
      .run = topic_peek};
}

CommandSpec topic_purge_command() {
  using enum FlagKind;
  return {.name = "purge",
          .operands = "NAME",
          .operands_min = 1,
          .operands_max = 1,
          .summary = "Settle all unacked messages of a topic",
          .details =
              "Settles every message that the topic has accepted, including leased and delayed "
              "ones, so that no consumer gets it. The command shows the count and asks first. The "
              "topic keeps its settings, and fan-out children keep their copies. It cannot be "
              "undone: a topic with --keep-acked may free the messages at once.\n\n"
              "If a node that may hold the only copy of a message is down, nothing is purged "
              "unless you give "
              "--partial.\n\n"
              "The exit status is 1 if the purge, or the count of a dry run, is incomplete.",
          .flags =
              {kYes,
               kForceAsYes,
               {"dry-run", 0, boolean, "false", "", "only count the messages"},
               {"partial", 0, boolean, "false", "", "purge what can be reached, and name the rest"},
               {"forget-ids", 0, boolean, "false", "",
                "also empty the deduplication window, so that the same messages can be sent again"},
               kTextOutput},
          .connects = true,
          .run = topic_purge};
}

CommandSpec topic_discard_command() {
  using enum FlagKind;
  // --state is no choice, because the parser takes an empty choice for an absent one.
  return {.name = "discard",
          .operands = "NAME",
          .operands_min = 1,
          .operands_max = 1,
          .summary = "Settle the unacked messages that meet some conditions",
          .details =
              "Settles the messages that narad topic peek lists with the same conditions, so that "
              "no consumer gets them. Give at least one of --key, --source, --reason, --contains "
              "and --cause. The command shows the count and asks first.\n\n"
              "  narad topic discard orders-dlq --reason 'no such customer'\n\n"
              "The command needs the rights for a purge, and a consume grant. If a node is "
              "down, the command settles what it can reach, names the rest, and exits 1. It is "
              "safe to repeat.",
          .flags =
              with_filter_flags({{"partition", 0, integer, "0", "N",
                                  "only this partition (default: all)", 0, kPartitionMax},
                                 {"state", 0, text, "", "STATE",
                                  "only the messages that are ready, leased, delayed or exhausted"},
                                 {"dry-run", 0, boolean, "false", "", "only count the messages"},
                                 kYes,
                                 kTextOutput}),
          .connects = true,
          .run = topic_discard};
}

}  // namespace narad::cli
