// `narad fsck dump` and `narad fsck diff`.
#include "cmd/narad/common/flags.h"
#include "cmd/narad/common/interrupt.h"
#include "cmd/narad/common/session.h"
#include "cmd/narad/offline/commands.h"
#include "cmd/narad/offline/salvage_view.h"
#include "cmd/narad/parsing/parser.h"
#include "internal/offline/fsck/report.h"
#include "internal/offline/salvage/dump.h"
#include "internal/offline/salvage/selection.h"
#include "pkg/base/text.h"
#include "pkg/env/real/real_fs.h"

namespace narad::cli {
namespace {

namespace bits = narad::fsck;

constexpr std::size_t kDumpFlushBytes = 64u << 10;

int run_dump(const Arguments& args, Terminal& terminal) {
  salvage::DumpOptions options;
  options.json = args.text("output") != "text";
  const std::string show = args.text("show");
  options.markers = show == "all" || show == "markers";
  options.frames = show == "all" || show == "frames";
  options.records = show == "all" || show == "records";
  options.numbers.from = static_cast<std::uint64_t>(args.integer("from"));
  if (args.given("to")) options.numbers.to = static_cast<std::uint64_t>(args.integer("to"));
  if (options.numbers.to <= options.numbers.from) {
    complain(terminal, "--to must be greater than --from");
    return bits::kUsage;
  }
  defer_interrupts();
  std::string buffer;
  options.emit = [&](const std::string& lines) {
    buffer += lines;
    if (buffer.size() >= kDumpFlushBytes) print_out(terminal, std::exchange(buffer, {}));
    return !terminal.out_failed() && !interrupt_requested();
  };
  RealFs fs;
  const auto outcome = salvage::dump(fs, args.operand(0), options);
  print_out(terminal, buffer);
  if (!outcome) {
    complain(terminal, printable(outcome.error().text(), false));
    return outcome.error().code() == Errc::data_loss ? bits::kProblems : bits::kUnchecked;
  }
  return (outcome.value().damaged ? bits::kProblems : 0) |
         (outcome.value().unreadable || terminal.out_failed() ? bits::kUnchecked : 0) |
         (interrupt_requested() ? bits::kInterrupted : 0);
}

Result<std::pair<salvage::Copy, salvage::Copy>> describe_both(FileSystem& fs,
                                                              const Arguments& args) {
  NARAD_TRY(salvage::Copy a, salvage::describe_partition(fs, args.operand(0), LogId(0)));
  NARAD_TRY(salvage::Copy b, salvage::describe_partition(fs, args.operand(1), a.log));
  if (a.log == LogId(0)) {
    NARAD_TRY(a, salvage::describe_partition(fs, args.operand(0), b.log));
  }
  return std::pair(std::move(a), std::move(b));
}

int run_diff(const Arguments& args, Terminal& terminal) {
  defer_interrupts();
  RealFs fs;
  const auto copies = describe_both(fs, args);
  if (!copies) {
    complain(terminal, printable(copies.error().text(), false));
    return bits::kUnchecked;
  }
  const auto& [a, b] = copies.value();
  DiffView view(a, b, args.text("output") == "json");
  print_out(terminal, view.head());
  const auto print = [&](const salvage::ComparedRange& r) { print_out(terminal, view.range(r)); };
  const bool complete = salvage::compare_copies(fs, a, b, print, interrupt_requested);
  print_out(terminal, view.tail(complete));
  return view.status(complete) | (terminal.out_failed() ? bits::kUnchecked : 0);
}

}  // namespace

CommandSpec fsck_dump_command() {
  using enum FlagKind;
  return {.name = "dump",
          .operands = "DIR",
          .operands_min = 1,
          .operands_max = 1,
          .summary = "Print the markers, frames and records of a partition, WAL or Raft log",
          .details =
              "DIR is any copy of a partition, an ingress WAL, a mirror directory or a metastore "
              "directory. It may also be a segment that was downloaded from the object store, or "
              "a directory of such files. Each line "
              "is one item. A record has its id, and any due time, headers and dead-letter origin. "
              "Text shows the beginning of a long payload, and JSON all of it. "
              "Password hashes and the seeds of access keys in Raft entries are redacted. The "
              "command changes nothing.\n\n"
              "The exit status is the sum of the values that apply: 4 if the dump met damage, 8 if "
              "something could not be read, 16 for a usage error and 32 if it was interrupted.",
          .flags = {{"show", 0, choice, "all", "all|markers|frames|records",
                     "what to print; Raft entries count as records"},
                    {"from", 0, integer, "0", "N", "first offset, sequence or Raft index"},
                    {"to", 0, integer, "0", "N",
                     "stop before this offset, sequence or Raft index (default: the end)"},
                    {"output", 'o', choice, "text", "text|json|jsonl",
                     "output format; json and jsonl both print one object on each line"}},
          .exit_style = ExitCodeStyle::fsck,
          .run = run_dump};
}

CommandSpec fsck_diff_command() {
  return {
      .name = "diff",
      .operands = "A B",
      .operands_min = 2,
      .operands_max = 2,
      .summary = "Compare two copies of a partition record by record",
      .details =
          "Prints the ranges of offsets that are equal, that differ, that exist in one copy "
          "only, or that cannot be read. Two records are equal if they have the same log id, "
          "offset, key, payload and commit time. The command changes nothing.\n\n"
          "The exit status is 0 if the copies hold the same records. Otherwise it is the sum of "
          "the values that apply: 4 if they differ, 8 if something could not be compared, 16 "
          "for a usage error and 32 if the command was interrupted.",
      .flags = {kTextOutput},
      .exit_style = ExitCodeStyle::fsck,
      .run = run_diff};
}

}  // namespace narad::cli
