// `narad fsck salvage`.
#include <filesystem>

#include "cmd/narad/common/contexts.h"
#include "cmd/narad/common/flags.h"
#include "cmd/narad/common/interrupt.h"
#include "cmd/narad/offline/commands.h"
#include "cmd/narad/offline/offline.h"
#include "cmd/narad/offline/salvage_produce.h"
#include "internal/offline/fsck/report.h"
#include "internal/offline/salvage/identity.h"
#include "internal/offline/salvage/ndjson.h"
#include "pkg/base/checksum.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"
#include "pkg/client/server_url.h"
#include "pkg/env/real/real_fs.h"

namespace narad::cli {
namespace {

namespace bits = narad::fsck;

constexpr std::size_t kFlushBytes = 256u << 10;
constexpr std::size_t kTopicsShownMax = 20;

Error misuse(std::string text) { return Error(Errc::conflict, std::move(text)); }
// Errors with these codes mean that the command line must be changed.
bool is_usage(const Error& error) {
  return error.code() == Errc::conflict || error.code() == Errc::exists;
}

Result<void> check_flags(const Arguments& args) {
  const bool produce = args.flag("produce");
  if (produce == args.given("to")) {
    return misuse("give either --to FILE or --produce --topic TOPIC");
  }
  for (const char* name : {"to", "against", "topic", "from-topic", "progress"}) {
    if (args.given(name) && args.text(name).empty()) return misuse(cat("--", name, " is empty"));
  }
  if (produce) return args.given("topic") ? Result<void>(ok()) : misuse("--produce needs --topic");
  for (const char* name :
       {"partition", "progress", "skip-refused", "restore", "retry-for", "server"}) {
    if (args.given(name)) return misuse(cat("--", name, " needs --produce"));
  }
  if (args.given("topic") && args.given("from-topic")) return misuse("--topic needs --produce");
  return ok();
}

// Returns the absolute path without symbolic links. The file need not exist.
Result<std::string> resolve_path(const std::string& path) {
  std::error_code ec;
  std::filesystem::path resolved = std::filesystem::absolute(path, ec);
  if (!ec) resolved = std::filesystem::weakly_canonical(resolved, ec);
  if (ec) return Error::system(ec.value(), cat("resolve ", path));
  return resolved.string();
}

// One run of the command.
class Salvage {
 public:
  Salvage(const Arguments& args, Terminal& terminal) : args_(args), terminal_(terminal) {}

  // Describes the directories and creates the selection.
  Result<void> select() {
    salvage::SelectionOptions options;
    options.unacked = args_.flag("unacked");
    options.stop = interrupt_requested;
    options.now = wall_clock_now();
    if (args_.given("against")) {
      NARAD_TRY(options.against, salvage::describe_partition(fs_, args_.text("against")));
    }
    const LogId hint = options.against ? options.against->log : LogId(0);
    NARAD_TRY(salvage::Source source, salvage::describe_source(fs_, args_.operand(0), hint));
    NARAD_TRY(inputs_.emplace_back(), resolve_path(source.directory()));
    report_.wal = source.wal.has_value();
    NARAD_TRY(source.wal ? choose_topic(source, options) : check_copies(*source.copy, options));
    for (const std::string& remark : source.remarks()) say(remark);
    options.on_gap = [this, unit = source.unit()](const salvage::Gap& gap) {
      say(cat(gap.path, ": ", describe(gap, unit)));
      if (report_.gaps.size() < SalvageReport::kGapsMax) report_.gaps.push_back(gap);
    };
    // The checks of another topic still apply, because they may reveal a wrong --topic.
    const std::string& own_topic = source.copy ? source.copy->topic : options.topic;
    report_.restores = args_.flag("restore") || own_topic == args_.text("topic");
    ids_ = salvage::RecordIds(source);
    selection_.emplace(fs_, std::move(source), std::move(options));
    return ok();
  }

  Result<void> write_file() {
    const std::string path = args_.text("to");
    report_.destination = path == "-" ? "standard output" : path;
    std::unique_ptr<salvage::OutputFile> file;
    if (path != "-") {
      NARAD_TRY(require_outside("--to", path));
      NARAD_TRY(file, salvage::OutputFile::create(fs_, path));
    }
    std::string buffer;
    const auto flush = [&]() -> Result<void> {
      report_.bytes += buffer.size();
      if (file) return file->append(std::exchange(buffer, {}));
      print_out(terminal_, std::exchange(buffer, {}));
      if (terminal_.out_failed())
        return Error(Errc::unavailable, "cannot write to standard output");
      return ok();
    };
    std::uint64_t records = 0;
    while (const std::optional<salvage::Record> record = next_record()) {
      const auto line = salvage::batch_line(*record, wall_clock_now());
      if (!line) {
        say(cat("a broker would refuse the record at ", report_.wal ? "sequence " : "offset ",
                record->number, ": ", line.error().text()));
        ++report_.refused;
        continue;
      }
      buffer += line.value();
      ++records;
      if (buffer.size() >= kFlushBytes) {
        NARAD_TRY(flush());
      }
    }
    if (interrupt_requested()) return ok();
    NARAD_TRY(flush());
    if (file) {
      NARAD_TRY(file->finish());
    }
    report_.records = records;
    report_.complete = true;
    return ok();
  }

  Result<std::unique_ptr<salvage::Outbox>> open_outbox(const std::string& topic_id) {
    const auto url = client::parse_server_url(resolve_connection(args_).server);
    if (!url) return misuse(url.error().text());
    const client::ServerUrl& server = url.value();
    const std::string destination =
        cat(server.endpoint.host, ":", server.endpoint.port, server.base, "\n", report_.destination,
            "\n", args_.given("partition") ? cat(args_.integer("partition")) : "", "\n", topic_id);
    NARAD_TRY(report_.progress_file, progress_path(destination));
    NARAD_TRY(auto outbox, salvage::Outbox::open(fs_, report_.progress_file, destination,
                                                 [this] { return next_record(); }));
    report_.sent_earlier = outbox->progress().sent;
    report_.refused = outbox->progress().refused;
    return outbox;
  }

  SalvageReport& report() { return report_; }

  // Prints the outcome and returns the exit status.
  int finish(const Result<void>& outcome) {
    if (interrupt_requested() && !report_.complete) {
      say(args_.flag("produce") || args_.text("to") == "-" ? "interrupted"
                                                           : "interrupted; no file was written");
      report_.failure |= bits::kInterrupted;
    } else if (!outcome) {
      say(outcome.error().text());
      return is_usage(outcome.error()) ? bits::kUsage : bits::kUnchecked;
    }
    if (selection_) report_.tally = selection_->tally();
    const std::string text = args_.text("output") == "json" ? report_.json() : report_.text();
    args_.text("to") == "-" ? print_err(terminal_, text) : print_out(terminal_, text);
    return report_.status();
  }

 private:
  void say(std::string_view text) { complain(terminal_, printable(text, false)); }

  // Returns the next selected record, with the ids that it is to be sent with.
  std::optional<salvage::Record> next_record() {
    std::optional<salvage::Record> record = selection_->next();
    if (record && keeps_ids_) record->deduplication_id = salvage::deduplication_id_for(*record);
    if (record) record->id = keeps_ids_ ? ids_.of(*record) : MessageId();
    return record;
  }

  Result<void> check_copies(const salvage::Copy& copy, const salvage::SelectionOptions& options) {
    if (args_.given("from-topic"))
      return misuse("--from-topic applies only to an ingress WAL or a mirror");
    if (args_.given("topic") && !args_.flag("produce")) return misuse("--topic needs --produce");
    if (options.unacked && !copy.acks) {
      say(cat(copy.directory, " has no consumer position, so every record counts as not acked"));
    }
    if (const auto& start = copy.missing_start;
        start && !start->is_loss(*options.now, std::nullopt) &&
        !(copy.acks && copy.finished_below() >= copy.first)) {
      say(cat(copy.directory, " lacks ", salvage::describe(start->offsets, "offset"),
              ". If the topic's retention cannot have removed them, the copy is incomplete"));
    }
    if (!options.against) return ok();
    NARAD_TRY(inputs_.emplace_back(), resolve_path(options.against->directory));
    if (inputs_.front() == inputs_.back()) {
      return misuse("--against names DIR itself; name the owner's copy of the partition");
    }
    if (options.against->log != copy.log) {
      say(cat(options.against->directory, " is not a copy of the same log as ", copy.directory,
              ", so it lacks every record"));
    }
    return ok();
  }

  // A batch has no field for the topic, so only one topic of a WAL can be salvaged at a time.
  Result<void> choose_topic(const salvage::Source& source, salvage::SelectionOptions& options) {
    if (options.against) return misuse("--against applies only to a copy of a partition");
    if (options.unacked && source.wal->mirror) {
      say(cat(source.directory(),
              " is a mirror, which does not store what was dispatched, so --unacked leaves out "
              "nothing"));
    }
    const auto counts = salvage::count_topics(fs_, source, options);
    options.topic = args_.text(args_.given("from-topic") ? "from-topic" : "topic");
    const bool chosen = options.topic.empty() ? counts.size() == 1 : counts.contains(options.topic);
    if (chosen || counts.empty()) return ok();
    std::string list;
    std::size_t shown = 0;
    for (const auto& [topic, count] : counts) {
      if (shown++ == kTopicsShownMax) {
        list += cat(" and ", counts.size() - kTopicsShownMax, " more");
        break;
      }
      list += cat(list.empty() ? "" : ", ", topic, " (", counted(count, "record"), ")");
    }
    return misuse(cat(source.directory(),
                      options.topic.empty() ? " holds several topics"
                                            : cat(" has nothing to salvage for ", options.topic),
                      "; choose one of these with --from-topic: ", list));
  }

  Result<void> require_outside(std::string_view flag, const std::string& path) {
    NARAD_TRY(const std::string resolved, resolve_path(path));
    for (const std::string& input : inputs_) {
      if (resolved.starts_with(input + "/")) {
        return misuse(cat(path, " is inside ", input, ", which must not be changed; give ", flag,
                          " a path elsewhere"));
      }
    }
    return ok();
  }

  // The default file is named after the source and the destination, but not after the flags that
  // select records. A run with other flags therefore finds it, and does not silently start again.
  Result<std::string> progress_path(const std::string& destination) {
    std::string path = args_.text("progress");
    if (!path.empty()) {
      NARAD_TRY(require_outside("--progress", path));
      return path;
    }
    const auto no_default = [](const Error& error) {
      return misuse(cat(error.text(), "; name a progress file with --progress"));
    };
    const auto contexts = context_path();
    if (!contexts) return no_default(contexts.error());
    const std::string job = cat(inputs_.front(), "\n", args_.text("from-topic"), "\n", destination);
    path = join_path(parent_path(contexts.value()),
                     cat("salvage/", to_hex16(xxh3(as_bytes(job), 0)), ".progress"));
    NARAD_TRY(require_outside("--progress", path));
    if (auto made = make_directories(fs_, parent_path(path)); !made)
      return no_default(made.error());
    return path;
  }

  const Arguments& args_;
  Terminal& terminal_;
  RealFs fs_;
  std::vector<std::string> inputs_;  // resolved: DIR, then the other copy
  std::optional<salvage::Selection> selection_;
  const bool keeps_ids_ = !args_.flag("no-ids");
  salvage::RecordIds ids_;
  SalvageReport report_;
};

Task<Result<int>> run_produce(Session& session) {
  Salvage run(session.args, session.terminal);
  if (const auto selected = run.select(); !selected) co_return run.finish(selected);
  run.report().produce = true;
  run.report().destination = session.args.text("topic");
  const std::optional<std::string> topic_id = co_await identify_topic(session, run.report());
  if (!topic_id) co_return run.finish(ok());
  const auto outbox = run.open_outbox(*topic_id);
  if (!outbox) co_return run.finish(outbox.error());
  co_await produce_records(session, *outbox.value(), run.report());
  co_await confirm_topic(session, *topic_id, run.report());
  co_return run.finish(ok());
}

int run_salvage(const Arguments& args, Terminal& terminal) {
  if (const auto checked = check_flags(args); !checked) {
    complain(terminal, checked.error().text());
    return bits::kUsage;
  }
  for (const FlagSpec& flag : connection_flags()) {
    if (args.flag("produce") || !args.given(flag.name)) continue;
    complain(terminal, cat("notice: --", flag.name, " has no effect without --produce"));
  }
  defer_interrupts();
  if (args.flag("produce")) {
    const int status = run_session(args, terminal, run_produce, {.produces = true});
    // These two come from run_session(), for TLS flags that cannot be used.
    return status == 1 || status == kUnknown ? bits::kUsage : status;
  }
  Salvage run(args, terminal);
  const auto selected = run.select();
  return run.finish(selected ? run.write_file() : selected);
}

}  // namespace

CommandSpec fsck_salvage_command() {
  using enum FlagKind;
  return {
      .name = "salvage",
      .operands = "DIR",
      .operands_min = 1,
      .operands_max = 1,
      .summary = "Write the records of a partition copy or WAL to a file, or send them to a broker",
      .details =
          "DIR is any copy of a partition, an ingress WAL or a mirror directory. It may also be a "
          "segment that was downloaded from the object store, or a directory of such files. It is "
          "never changed. The command reads around damage and reports what it could not read.\n\n"
          "With --to, it writes NDJSON that produce:batch accepts. With --produce, it sends the "
          "records in order and stores its progress after each batch of at most 1,000. If it is "
          "stopped, run the same command again: no record is lost, and at most one batch is "
          "repeated.\n\n"
          "A record keeps its id, its headers and what is left of its delay.\n\n"
          "The exit status is 0 if every selected record was salvaged. Otherwise it is the sum of "
          "the values that apply:\n\n"
          "- 4: records are damaged, or the broker refuses them.\n"
          "- 8: something could not be read, written or sent.\n"
          "- 16: usage error.\n"
          "- 32: the command was interrupted.",
      .flags = {{"against", 0, text, "", "COPY", "leave out the records that this copy holds"},
                {"unacked", 0, boolean, "false", "",
                 "leave out the records that consumers have acked, or that a WAL has dispatched"},
                {"from-topic", 0, text, "", "TOPIC",
                 "the topic to take from a WAL (default: --topic, or the only topic in it)"},
                {"no-ids", 0, boolean, "false", "",
                 "leave out the ids, so that the broker gives the messages new ones"},
                {"to", 0, text, "", "FILE", "write to this new file, or to standard output if -"},
                {"produce", 0, boolean, "false", "", "send the records to a broker"},
                {"topic", 0, text, "", "TOPIC", "the topic to send to"},
                {"partition", 0, integer, "0", "N",
                 "send every record to this partition (default: chosen by key)", 0, kPartitionMax},
                {"progress", 0, text, "", "FILE",
                 "the progress file (default: one in the salvage directory beside contexts.json)"},
                {"restore", 0, boolean, "false", "",
                 "skip the schema and key checks, as for the records' own topic"},
                {"skip-refused", 0, boolean, "false", "",
                 "continue after a record that the broker refuses"},
                {"retry-for", 0, duration, "30s", "DURATION",
                 "how long to retry a batch after a temporary failure"},
                kTextOutput},
      .connects = true,
      .exit_style = ExitCodeStyle::fsck,
      .run = run_salvage};
}

}  // namespace narad::cli
