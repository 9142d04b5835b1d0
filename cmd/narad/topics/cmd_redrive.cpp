// `narad topic redrive`: starts, follows and cancels the redrives of a dead-letter topic. The
// cluster moves the messages, so a redrive does not depend on this process.
#include <algorithm>
#include <utility>

#include "cmd/narad/common/flags.h"
#include "cmd/narad/common/format.h"
#include "cmd/narad/common/message_flags.h"
#include "cmd/narad/common/operator.h"
#include "cmd/narad/topics/commands.h"
#include "cmd/narad/topics/fanout_notes.h"
#include "cmd/narad/topics/filter_flags.h"
#include "cmd/narad/topics/queue_view.h"
#include "internal/core/model/queues/redrive.h"
#include "pkg/async/timeout.h"
#include "pkg/base/doubling.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"
#include "pkg/json/writer.h"
#include "pkg/reasons/reasons.h"

namespace narad::cli {
namespace {

constexpr Nanos kRedrivePollMin = std::chrono::milliseconds(25);
constexpr Nanos kRedrivePollMax = std::chrono::seconds(1);
// How long the command follows a redrive that reports a problem and does not advance.
constexpr Nanos kRedriveProblemMax = std::chrono::seconds(30);
// A large batch can put a user in debt to a rate limit for minutes.
constexpr Nanos kRedriveRateWaitMax = std::chrono::minutes(15);

Result<void> check_redrive_flags(const Arguments& args) {
  if (args.flag("status") && args.flag("cancel")) {
    return refuse("--status and --cancel cannot be combined");
  }
  if (args.flag("wait") && !args.flag("status")) return refuse("--wait needs --status");
  for (const char* flag : {"to", "id", "count", "rate", "detach", "dry-run", "key", "source",
                           "reason", "contains", "cause"}) {
    if (!args.given(flag) || !(args.flag("status") || args.flag("cancel"))) continue;
    return refuse(cat("--", flag, " cannot be combined with ",
                      args.flag("status") ? "--status" : "--cancel"));
  }
  // An unset shell variable must not send the messages back to their sources.
  if (args.given("to") && args.text("to").empty()) return refuse("--to is empty");
  if (args.given("to") && args.text("to") == args.operand(0))
    return refuse("--to must name another topic");
  return ok();
}

Result<client::RedriveOptions> read_redrive_options(const Arguments& args) {
  client::RedriveOptions options{args.text("to"), static_cast<std::uint64_t>(args.integer("count")),
                                 static_cast<std::uint64_t>(args.integer("rate"))};
  NARAD_TRY(options.filter, read_filter_flags(args));
  const client::MessageFilter& f = options.filter;
  if (!is_utf8(f.key) || !is_utf8(f.source) || !is_utf8(f.reason) || !is_utf8(f.contains))
    return refuse(
        "a redrive selects only by UTF-8 text: find the ids with narad topic peek, and give --id");
  if (!args.given("id")) return options;
  if (!f.empty()) return refuse("--id cannot be combined with another condition");
  options.ids.emplace();
  for (const std::string& text : args.list("id")) {
    NARAD_TRY(const client::MessageId id, message_id_from(text));
    options.ids->push_back(id);
  }
  if (options.ids->size() > client::kRedriveIdsMax) {
    return refuse(cat("--id may be given at most ", client::kRedriveIdsMax, " times"));
  }
  return options;
}

class RedriveCommand {
 public:
  explicit RedriveCommand(Session& s) : s_(s), from_(s.args.operand(0)) {}

  Task<Result<int>> run() {
    if (s_.args.flag("status") || s_.args.flag("cancel")) co_return co_await act_on_latest();
    if (s_.args.flag("dry-run")) co_return co_await preview();
    NARAD_CO_TRY(co_await start());
    if (!s_.args.flag("detach")) co_return co_await follow();
    show(*redrive_, cat("started redrive ", redrive_->id, " of ", from_, "\n"));
    s_.terminal.err(cat("note: ", how_to_continue(), "\n"));
    co_return 0;
  }

  // Ends the command before the redrive has ended, and returns the exit status.
  int leave(std::string_view why) {
    complain(s_.terminal, printable(why, false));
    if (redrive_) {
      complain(s_.terminal,
               cat("redrive ", redrive_->id, " continues in the cluster; ", how_to_continue()));
      show(*redrive_, redrive_summary(*redrive_));
    } else if (starting_) {
      complain(s_.terminal, cat("the redrive may have started; see ", command_with("--status")));
    }
    return 1;
  }

 private:
  std::string command_with(std::string_view flags) const {
    return shell_command("narad topic redrive", {from_}, flags);
  }
  std::string how_to_continue() const {
    return cat("watch it with ", command_with("--status --wait"), ", or stop it with ",
               command_with("--cancel"));
  }
  Deadline rate_wait_end() const { return Deadline::after(s_.env, kRedriveRateWaitMax); }

  bool wants_json() const { return s_.args.text("output") == "json"; }
  void show(const client::Redrive& redrive, std::string_view text) {
    if (wants_json()) return print_json(s_.terminal, redrive_json(redrive));
    print_out(s_.terminal, text);
  }

  Task<Result<int>> preview() {
    NARAD_CO_TRY(const client::RedriveOptions options, read_redrive_options(s_.args));
    const auto request = [&] { return s_.client.preview_redrive(from_, options); };
    NARAD_CO_TRY(const auto found,
                 co_await despite_rate_limit<client::RedrivePreview>(s_, request));
    if (wants_json()) {
      json::Writer w;
      w.begin_object().member("topic", from_).member("dry_run", true).member("total", found.total);
      w.member("movable", found.movable).member("complete", found.complete);
      print_json(s_.terminal, w.end_object().take());
    } else {
      print_out(
          s_.terminal,
          cat("would move ", found.complete ? "" : "at least ", counted(found.movable, "message"),
              " from ", from_,
              found.total > found.movable ? cat(", of ", found.total, " that are selected") : "",
              "\n"));
    }
    for (const client::MessageId& id : found.missing_ids)
      complain(s_.terminal, cat(from_, " has no unacked message ", id.text()));
    co_return found.complete&& found.missing_ids.empty() ? 0 : 1;
  }

  Task<Result<void>> start() {
    NARAD_CO_TRY(const client::RedriveOptions options, read_redrive_options(s_.args));
    std::string note;
    if (!options.to.empty()) note = co_await redrive_copies_note(s_.client, from_, options.to);
    for (const Deadline end = rate_wait_end(); !redrive_;) {
      starting_ = true;
      auto started = co_await s_.client.start_redrive(from_, options);
      starting_ = false;
      if (started) {
        redrive_ = std::move(started.value());
      } else if (!co_await waited_out(s_, started.error(), end)) {
        co_return explain_start(started.error());
      }
    }
    s_.terminal.err(note);
    co_return ok();
  }

  Error explain_start(const Error& error) const {
    if (error.has(reasons::kRedriveRunning)) {
      return error.with_text(cat(error.text(), "; see ", command_with("--status")));
    }
    if (!client::may_have_taken_effect(error)) return error;
    return error.with_text(
        cat(error.text(), "; the redrive may have started, see ", command_with("--status")));
  }

  Task<Result<std::vector<client::Redrive>>> list() {
    for (const Deadline end = rate_wait_end();;) {
      auto all = co_await s_.client.redrives(from_);
      if (all) co_return all;
      if (!co_await waited_out(s_, all.error(), end)) co_return all.error();
    }
  }

  Task<Result<int>> act_on_latest() {
    NARAD_CO_TRY(const auto all, co_await list());
    if (s_.args.flag("cancel")) {
      if (all.empty() || !all.front().running())
        co_return refuse(cat("no redrive of ", from_, " is running"));
      co_return co_await cancel(all.front().id);
    }
    if (!s_.args.flag("wait")) {
      print_out(s_.terminal, wants_json() ? redrives_json(all) : redrive_table(all));
      co_return 0;
    }
    if (all.empty()) co_return refuse(cat(from_, " has had no redrive"));
    redrive_ = all.front();
    co_return co_await follow();
  }

  Task<Result<int>> cancel(std::uint64_t id) {
    for (const Deadline end = rate_wait_end();;) {
      const auto ended = co_await s_.client.cancel_redrive(from_, id);
      if (!ended && co_await waited_out(s_, ended.error(), end)) continue;
      if (!ended) co_return ended.error();
      const bool cancelled = ended.value().state == "cancelled";
      show(ended.value(),
           cat("redrive ", id, cancelled ? " is cancelled: " : " had already ended: ",
               redrive_summary(ended.value())));
      if (cancelled) print_err(s_.terminal, "a batch that was under way may still be moved\n");
      co_return cancelled ? 0 : 1;
    }
  }

  // Reads the redrive again. It waits out rate limits, and other temporary errors for a while.
  Task<Result<void>> refresh() {
    std::optional<Deadline> outage_end;
    for (const Deadline rate_end = rate_wait_end();;) {
      auto now = co_await s_.client.redrive(from_, redrive_->id);
      if (now) {
        // The server forgets these two as soon as another redrive starts.
        now.value().options.ids = std::move(redrive_->options.ids);
        now.value().missing_ids = std::move(redrive_->missing_ids);
        redrive_ = std::move(now.value());
        co_return ok();
      }
      const Error& error = now.error();
      if (co_await waited_out(s_, error, rate_end)) continue;
      if (!is_retryable(error) || (outage_end && outage_end->passed(s_.env))) co_return error;
      if (!outage_end) {
        complain(s_.terminal, cat(error.text(), "; trying again"));
        outage_end = Deadline::after(s_.env, kRetryTimeout);
      }
      co_await sleep_for(s_.env, kRedrivePollMax);
    }
  }

  std::uint64_t handled() const { return redrive_->moved + redrive_->refused + redrive_->skipped; }

  void show_progress() {
    const Nanos now = s_.env.clock.mono();
    if (now - progress_at_ < kProgressEvery) return;
    progress_at_ = now;
    const std::uint64_t count = redrive_->options.count;
    const std::uint64_t wanted = count == 0 ? redrive_->total : std::min(count, redrive_->total);
    s_.terminal.err(cat(redrive_->moved, " of ", counted(wanted, "message"), " so far\n"));
  }

  Task<Result<int>> follow() {
    std::string shown;  // the last problem that was printed
    Deadline stuck = Deadline::after(s_.env, kRedriveProblemMax);
    for (Doubling<Nanos> pause{.first = kRedrivePollMin, .max = kRedrivePollMax};
         redrive_->running();) {
      const std::string problem = printable(redrive_->problem, false);
      if (!problem.empty() && stuck.passed(s_.env)) {
        co_return leave(
            cat("no progress for ", format_duration(kRedriveProblemMax), ": ", problem));
      }
      if (!problem.empty() && std::exchange(shown, problem) != problem) {
        complain(s_.terminal, cat("the redrive waits: ", problem));
      }
      show_progress();
      co_await sleep_for(s_.env, pause.next());
      const std::uint64_t before = handled();
      if (const Result<void> read = co_await refresh(); !read) {
        if (read.error().code() == Errc::not_found) co_return read.error();
        co_return leave(read.error().text());
      }
      if (problem.empty() || handled() != before)
        stuck = Deadline::after(s_.env, kRedriveProblemMax);
    }
    for (const std::string& line : redrive_problems(*redrive_)) complain(s_.terminal, line);
    show(*redrive_, redrive_summary(*redrive_));
    co_return redrive_->succeeded() ? 0 : 1;
  }

  Session& s_;
  const std::string from_;
  bool starting_ = false;                   // the request that starts a redrive is on its way
  std::optional<client::Redrive> redrive_;  // the one that is followed, as it was last seen
  Nanos progress_at_ = s_.env.clock.mono();
};

Task<Result<int>> redrive_topic(Session& s) {
  NARAD_CO_TRY(check_redrive_flags(s.args));
  RedriveCommand command(s);
  auto running = command.run();
  auto interrupted = interruption(s);
  auto ended = co_await result_before(std::move(running), std::move(interrupted));
  if (ended) co_return std::move(*ended);
  co_return command.leave("interrupted");
}

int topic_redrive(const Arguments& a, Terminal& t) {
  return run_session(a, t, redrive_topic, {.signals = true});
}

}  // namespace

CommandSpec topic_redrive_command() {
  using enum FlagKind;
  return {
      .name = "redrive",
      .operands = "DLQ",
      .operands_min = 1,
      .operands_max = 1,
      .summary = "Move the messages of a dead-letter topic back, or to another topic",
      .details =
          "Makes the cluster move the ready messages that the topic DLQ holds now, with their ids, "
          "keys, headers and bytes. Each message returns to its source unless you give --to. It "
          "leaves DLQ only after the target has stored it, so a failure can duplicate a message "
          "but cannot lose it.\n\n"
          "  narad topic redrive orders-dlq\n"
          "  narad topic redrive orders-dlq --source orders --reason timeout --dry-run\n"
          "  narad topic redrive orders-dlq --id $first --id $second\n"
          "  narad topic redrive orders-dlq --to orders-v2 --count 1000 --rate 50\n\n"
          "A message stays where it is if it is leased or delayed, or if the target refuses it, "
          "for example because of its schema. A message that returns to its source is not copied "
          "to the source's fan-out children again.\n\n"
          "The command follows the redrive to its end. It stops following if it is interrupted, if "
          "the redrive reports a problem and makes no progress for 30 seconds, or if the server "
          "fails for a minute. The redrive then continues in the cluster.\n\n"
          "The exit status is 0 if all messages that were asked for were moved, and 1 otherwise. "
          "It is also 1 if an id that you give with --id matches no message. With --detach, "
          "--cancel, or --status without --wait, it is 0 if the request succeeded. With --dry-run, "
          "it is 0 if the count is complete.",
      .flags = with_filter_flags(
          {{"to", 0, text, "", "TOPIC",
            "topic that receives the messages (default: the source of each)"},
           {"id", 0, list, "", "ID", "move only the message with this id; may be repeated"},
           {"count", 0, integer, "0", "N", "move at most N messages (the default is all)", 1},
           {"rate", 0, integer, "0", "N", "move N messages per second (0 = no limit)", 0,
            static_cast<std::int64_t>(kRedriveRateMax)},
           {"dry-run", 0, boolean, "false", "", "only count the messages"},
           {"detach", 0, boolean, "false", "", "start the redrive and exit"},
           {"status", 0, boolean, "false", "", "list the latest redrives instead of starting one"},
           {"wait", 0, boolean, "false", "", "with --status, follow the latest redrive to its end"},
           {"cancel", 0, boolean, "false", "", "cancel the running redrive"},
           kTextOutput}),
      .connects = true,
      .run = topic_redrive};
}

}  // namespace narad::cli
