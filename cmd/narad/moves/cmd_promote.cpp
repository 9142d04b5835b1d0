// `narad cluster moves promote`: makes the incomplete copy of a move from a dead source the
// partition.
#include <utility>

#include "cmd/narad/common/flags.h"
#include "cmd/narad/common/operator.h"
#include "cmd/narad/common/view_parts.h"
#include "cmd/narad/moves/commands.h"
#include "pkg/base/text.h"
#include "pkg/http/query.h"

namespace narad::cli {
namespace {

std::string offsets(const Fields& range) {
  const std::uint64_t first = range.count("first_offset"), last = range.count("end_offset") - 1;
  return first == last ? cat("offset ", first) : cat("offsets ", first, " to ", last);
}

std::string partition_name(const Fields& plan) {
  return cat(plan.text("topic"), '/', plan.count("partition"));
}

std::string missing_lines(const Fields& plan) {
  const std::uint64_t missing = plan.count("missing_records");
  std::string out = cat("  records missing:  ", missing, '\n');
  std::uint64_t listed = 0;
  for (const Fields& range : plan.objects("missing").value_or(std::vector<Fields>())) {
    out += cat("                    ", offsets(range), '\n');
    listed += range.count("end_offset") - range.count("first_offset");
  }
  if (listed < missing) out += cat("                    and ", missing - listed, " more\n");
  return out;
}

std::string promotion_page(const Fields& plan) {
  const std::string source = plan.text("from");
  std::string out = cat(partition_name(plan), ": move ", plan.count("id"), " from ", source,
                        ", which is dead, to ", plan.text("to"), '\n');
  out += cat("  records kept:     ", plan.count("records"));
  if (plan.count("records") > 0) out += cat(", in ", offsets(plan));
  out += '\n' + missing_lines(plan);
  if (const std::uint64_t older = plan.count("older_lost_below"); older > 0) {
    out += cat("  also missing:     unsettled records below offset ", older,
               " whose copies are among those\n");
  }
  out += cat("  unknown:          any records that ", source, " committed from offset ",
             plan.count("source_high_watermark"), " on\n");
  if (const std::uint64_t acked = plan.count("acked_below"); acked > 0) {
    out += cat("Consumers had acked every record below offset ", acked, ".\n");
  }
  out +=
      cat("After a promotion, new records start at offset ", plan.count("end_offset"), ". If ",
          source, " then returns, its copy is quarantined within a minute, and can be salvaged.\n");
  if (const std::uint64_t wait_ms = plan.count("wait_ms"); wait_ms > 0) {
    const auto left = std::chrono::ceil<std::chrono::seconds>(
        std::chrono::milliseconds(std::min<std::uint64_t>(wait_ms, INT32_MAX)));
    out += cat("The copy can be promoted in ", format_duration(left), ", because ", source,
               " may still be running.\n");
  }
  return out;
}

Result<json::Document> read_promotion(std::string body) {
  const Error invalid(Errc::data_loss, "the server's response does not describe a promotion");
  NARAD_TRY(json::Document document, read_object(std::move(body), invalid));
  if (!Fields(document.root()).maybe("missing_records")) return invalid;
  return document;
}

Task<Result<int>> promote(Session& s) {
  const auto partition = partition_operand(s);
  if (!partition) co_return kUsage;
  const bool dry_run = s.args.flag("dry-run");
  const std::string route = cat("/v1/cluster/moves/", http::encode_component(s.args.operand(0)),
                                '/', *partition, "/promote");
  NARAD_CO_TRY(const auto preview,
               co_await s.client.call(client::kOk, http::Method::post, route + "?dry_run=true"));
  NARAD_CO_TRY(const json::Document document, read_promotion(preview.body));
  const Fields plan(document.root());
  if (wants_text(s)) print_out(s.terminal, promotion_page(plan));
  if (dry_run || !s.args.flag("accept-loss")) {
    if (!wants_text(s)) print_json(s.terminal, preview.body);
    if (dry_run) co_return 0;
    complain(s.terminal, cat("nothing was changed. If ", plan.text("from"),
                             " cannot be restarted with its disks, run the command again with "
                             "--accept-loss"));
    co_return kRefused;
  }
  // The acceptance applies only to what was just printed.
  std::string target =
      cat(route, "?accept_loss=true&id=", plan.count("id"), "&dead_mark=", plan.count("dead_mark"),
          "&records=", plan.count("records"));
  NARAD_CO_TRY(const auto answer, co_await s.client.call(client::Success{200, 202},
                                                         http::Method::post, std::move(target)));
  NARAD_CO_TRY(const json::Document result, read_promotion(answer.body));
  if (!wants_text(s)) print_json(s.terminal, answer.body);
  if (Fields(result.root()).text("outcome") != "promoted") {
    complain(s.terminal, cat("the loss was accepted, but ", plan.text("to"),
                             " does not own the partition yet; see narad cluster moves --watch"));
    co_return kUnknown;
  }
  if (wants_text(s))
    print_out(s.terminal, cat(partition_name(plan), " is now on ", plan.text("to"), '\n'));
  co_return 0;
}

int run_promote(const Arguments& a, Terminal& t) { return run_session(a, t, promote); }

}  // namespace

CommandSpec moves_promote_command() {
  return {
      .name = "promote",
      .operands = "TOPIC PARTITION",
      .operands_min = 2,
      .operands_max = 2,
      .summary = "Finish a move from a dead source with its incomplete copy",
      .details =
          "Use this command when the source of a move is permanently lost and the destination's "
          "copy is incomplete or damaged. A complete copy is promoted automatically. If the source "
          "can be restarted with its disks, do that instead, because it loses nothing.\n\n"
          "The command prints the records that the copy holds and the offsets that it lacks. With "
          "--accept-loss, the destination then becomes the owner, and new records continue after "
          "its last intact record. The source must have been marked dead for two minutes, and the "
          "move must not be paused.\n\n"
          "Exit status:\n\n"
          "- 0: the copy was promoted, or --dry-run printed the loss.\n"
          "- 1: nothing was changed, because --accept-loss is missing or the request was refused.\n"
          "- 3: the promotion has not finished, or its result is unknown.",
      .flags = {{"accept-loss", 0, FlagKind::boolean, "false", "",
                 "give up the records that the copy lacks"},
                {"dry-run", 0, FlagKind::boolean, "false", "", "only print what would be lost"},
                kOutput},
      .connects = true,
      .exit_style = ExitCodeStyle::operators,
      .run = run_promote};
}

}  // namespace narad::cli
