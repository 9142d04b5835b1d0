#include "cmd/narad/cluster/replica_view.h"

#include <utility>
#include <vector>

#include "pkg/base/text.h"
#include "pkg/base/words.h"

namespace narad::cli {
namespace {

// Returns "" if the response lists no replicas.
std::string replica_table(const Fields& response) {
  const std::vector<Fields> replicas = response.objects("replicas").value_or(std::vector<Fields>());
  if (replicas.empty()) return {};
  std::vector<Row> rows;
  rows.reserve(replicas.size());
  for (const Fields& r : replicas) {
    const auto number = [&](std::string_view name) {
      const auto value = r.maybe(name);
      return value ? cat(*value) : std::string("-");
    };
    rows.push_back({r.text("node"), r.text("node") == response.text("owner") ? "owner" : "follower",
                    r.flag("in_sync") ? "yes" : "no", number("last_epoch"), number("next_offset"),
                    r.flag("failing") ? "writes to its log fail, or its disk is nearly full"
                                      : r.text("error")});
  }
  return together(align(
      {{"REPLICA"}, {"ROLE"}, {"IN SYNC"}, {"EPOCH", true}, {"NEXT OFFSET", true}, {"PROBLEM"}},
      rows));
}

std::string promotion_consequences(const Fields& f) {
  const std::uint64_t end = f.count("next_offset"), lost = f.count("lost_at_least");
  std::string out = cat("\n", f.text("to"), " would become the owner, ");
  out += end == 0 ? "with an empty log.\n" : cat("with the messages below offset ", end, ".\n");
  if (lost > 0) {
    out += cat("This gives up at least ", counted(lost, "committed message"), ".\n");
  }
  if (const std::vector<std::string> unchecked = f.texts("unchecked"); !unchecked.empty()) {
    out += cat("The logs on ", joined(unchecked), " could not be checked. Any message that ",
               "they have from offset ", end,
               " on is given up, and its offset is used again.\n"
               "If one of those nodes still has its disk, start it instead.\n");
  } else if (lost == 0) {
    out += "No committed message is given up.\n";
  }
  if (const std::uint64_t older = f.count("older_lost_below"); older > 0) {
    out += cat("Unsettled messages below offset ", older, " may be given up too. Their segments ",
               "were freed, and ", f.text("to"), " lacks their copies.\n");
  }
  return out +
         "Acked messages may be delivered again. Commits need min_in_sync replicas in sync.\n";
}

}  // namespace

std::string replication_lines(const Fields& explanation) {
  const std::string table = replica_table(explanation);
  if (table.empty()) return {};
  std::string out = cat("replicated in epoch ", explanation.count("owner_epoch"),
                        ", with min_in_sync ", explanation.count("min_in_sync"), "\n");
  if (const std::string why = explanation.text("commits_wait"); !why.empty()) {
    out += cat("commits wait: ", why, "\n");
  }
  return cat(out, "\n", table);
}

Result<ReplicaPromotionView> read_replica_promotion(std::string body) {
  const Error unreadable(Errc::unknown_outcome, "the server's response is not a promotion");
  NARAD_TRY(const json::Document document, read_object(std::move(body), unreadable));
  const Fields f(document.root());
  ReplicaPromotionView view{f.text("to"), f.count("version"), f.text("detail"), replica_table(f)};
  if (f.flag("allowed") ? view.to.empty() : view.refusal.empty()) return unreadable;
  view.owner_serves = f.text("rule") == "owner_serves";
  if (f.flag("allowed")) view.preview += promotion_consequences(f);
  return view;
}

}  // namespace narad::cli
