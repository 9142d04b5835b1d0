// `narad cluster store` and `narad cluster adopt-store`.
#include <algorithm>

#include "cmd/narad/cluster/commands.h"
#include "cmd/narad/common/flags.h"
#include "cmd/narad/common/operator.h"
#include "cmd/narad/common/view_parts.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"
#include "pkg/http/query.h"
#include "pkg/json/writer.h"

namespace narad::cli {
namespace {

Task<Result<json::Document>> post_to_store(Session& s, std::string target) {
  NARAD_CO_TRY(auto answer,
               co_await s.client.call(client::kOk, http::Method::post, std::move(target)));
  co_return read_object(std::move(answer.body),
                        Error(Errc::data_loss, "the server's response is not a JSON object"));
}

void print_store_result(Session& s, const json::Document& document, std::string_view text) {
  if (wants_text(s)) return print_out(s.terminal, text);
  print_json(s.terminal, document.text());
}

std::string offsets_text(const Fields& range) {
  return cat("offsets ", range.count("from"), " to ", range.count("to") - 1);
}

std::string partition_target(const Session& s, std::uint32_t partition, std::string_view rest) {
  return cat("/v1/cluster/partitions/", http::encode_component(s.args.operand(0)), '/', partition,
             rest);
}

Task<Result<int>> claim_store(Session& s) {
  NARAD_CO_TRY(const json::Document answer, co_await post_to_store(s, "/v1/cluster/store/claim"));
  print_store_result(s, answer,
                     "This cluster has claimed the store. It deletes objects again within a "
                     "minute, unless another cluster still writes.\n");
  co_return 0;
}

Task<Result<int>> give_up_objects(Session& s) {
  const auto partition = partition_operand(s);
  if (!partition) co_return kUsage;
  const bool accepted = s.args.flag("accept-loss");
  const std::string query =
      cat("/give-up?accept_loss=", accepted ? 1 : 0,
          s.args.given("offset") ? cat("&offset=", s.args.integer("offset")) : "");
  NARAD_CO_TRY(const json::Document answer,
               co_await post_to_store(s, partition_target(s, *partition, query)));
  std::vector<std::string> lines;
  for (const Fields& range :
       Fields(answer.root()).objects("offsets").value_or(std::vector<Fields>()))
    lines.push_back(cat(accepted ? "gave up " : "would give up ", offsets_text(range)));
  if (const std::uint64_t older = Fields(answer.root()).count("older_lost_below"); older > 0)
    lines.push_back(
        cat("also lost: any unsettled message below offset ", older, " whose copy was among them"));
  print_store_result(s, answer,
                     lines.empty() ? "No object is missing. Name a damaged one with --offset.\n"
                                   : together(lines));
  if (accepted || lines.empty()) co_return 0;
  complain(s.terminal,
           "nothing was changed; to go ahead, run the command again with --accept-loss");
  co_return kRefused;
}

Task<Result<int>> release_fork(Session& s) {
  const auto partition = partition_operand(s);
  if (!partition) co_return kUsage;
  if (!s.args.flag("yes") &&
      !confirmed(s, "let the fork's messages be deleted when their offsets expire?")) {
    complain(s.terminal, "nothing was changed");
    co_return kRefused;
  }
  NARAD_CO_TRY(const json::Document answer,
               co_await post_to_store(s, partition_target(s, *partition, "/release-fork")));
  print_store_result(s, answer,
                     cat("released the fork within ", offsets_text(Fields(answer.root())), "\n"));
  co_return 0;
}

// Collects the steps of an adoption.
class AdoptionReport {
 public:
  void add(const json::Document& step) {
    const Fields f(step.root());
    if (store_id_.empty()) {
      store_id_ = f.text("store_id");
      last_written_ms_ = f.count("last_written_ms");
      other_ids_ = f.texts("other_store_ids");
    }
    if (const auto topic = f.object("topic")) {
      topics_.emplace_back(step.root().find("topic")->raw());
      add_topic(*topic);
    }
  }

  const std::string& store_id() const { return store_id_; }
  bool any_refused() const { return refused_; }

  std::string json_text() const {
    json::Writer w;
    w.begin_object().member("store_id", store_id_).member("last_written_ms", last_written_ms_);
    w.key("other_store_ids").begin_array();
    for (const std::string& id : other_ids_) w.value(id);
    w.end_array().key("topics").begin_array();
    for (const std::string& topic : topics_) w.raw(topic);
    return w.end_array().end_object().take();
  }

  std::string text() const {
    const std::vector<Column> columns = {
        {"TOPIC"},          {"OUTCOME"},       {"PARTITIONS", true},
        {"MESSAGES", true}, {"UNACKED", true}, {"COMPLETE UNTIL"},
        {"NEWEST"}};
    return cat(
        "Store id ", store_id_, ", last written at ", time_of(last_written_ms_), "\n",
        other_ids_.empty() ? "" : cat("The store also has the ids ", joined(other_ids_), ".\n"),
        "\n", together(align(columns, rows_)), "\n", together(notes_),
        "The store lacks the messages that had not been uploaded, the last acks, the users, and "
        "the topics that were not tiered.\n");
  }

 private:
  static std::string time_of(std::uint64_t unix_ms) {
    return time_text(
        static_cast<std::int64_t>(std::min<std::uint64_t>(unix_ms / 1000, 253'402'300'799)));
  }

  void add_topic(const Fields& topic) {
    const std::string name = topic.text("name").empty() ? topic.text("id") : topic.text("name");
    const std::vector<Fields> partitions =
        topic.objects("partitions").value_or(std::vector<Fields>());
    std::uint64_t messages = 0, unacked = 0, oldest = partitions.empty() ? 0 : UINT64_MAX,
                  newest = 0;
    for (std::size_t n = 0; n < partitions.size(); ++n) {
      const Fields& p = partitions[n];
      messages += p.count("next_offset") - p.count("oldest_offset");
      unacked += p.count("next_offset") - p.count("acked_below");
      oldest = std::min(oldest, p.count("last_commit_ms"));
      newest = std::max(newest, p.count("last_commit_ms"));
      for (const Fields& range : p.objects("missing").value_or(std::vector<Fields>()))
        notes_.push_back(
            cat(name, '/', n, ": the objects with ", offsets_text(range), " are missing"));
    }
    for (const std::string& note : topic.texts("notes")) notes_.push_back(cat(name, ": ", note));
    refused_ = refused_ || topic.text("outcome") == "refused";
    rows_.push_back({name, topic.text("outcome"), cat(partitions.size()), cat(messages),
                     cat(unacked), time_of(oldest), time_of(newest)});
  }

  std::string store_id_;
  std::uint64_t last_written_ms_ = 0;
  std::vector<std::string> other_ids_, topics_, notes_;
  std::vector<Row> rows_;
  bool refused_ = false;
};

Task<Result<int>> adopt_store(Session& s) {
  if (refuses_empty(s, {"store-id"})) co_return kUsage;
  const bool adopts = s.args.flag("yes");
  if (adopts)
    complain(s.terminal,
             "notice: the cluster may first watch the store for another writer, for half a minute");
  AdoptionReport report;
  std::string id = s.args.text("store-id"), after;
  do {
    const std::string target = cat("/v1/cluster/store/adopt?dry_run=", adopts ? 0 : 1,
                                   id.empty() ? "" : "&store_id=", http::encode_component(id),
                                   after.empty() ? "" : "&after=", http::encode_component(after));
    NARAD_CO_TRY(const json::Document step, co_await post_to_store(s, target));
    report.add(step);
    id = report.store_id();
    const std::optional<Fields> topic = Fields(step.root()).object("topic");
    after = topic && topic->text("id") > after ? topic->text("id") : "";
  } while (!after.empty());
  if (wants_text(s)) {
    print_out(s.terminal, report.text());
  } else {
    print_json(s.terminal, report.json_text());
  }
  if (!adopts)
    complain(s.terminal,
             "nothing was changed; to take the topics over, run the command again with --yes");
  co_return report.any_refused() ? kRefused : 0;
}

int store_claim(const Arguments& a, Terminal& t) { return run_session(a, t, claim_store); }
int store_give_up(const Arguments& a, Terminal& t) { return run_session(a, t, give_up_objects); }
int store_release(const Arguments& a, Terminal& t) { return run_session(a, t, release_fork); }
int cluster_adopt(const Arguments& a, Terminal& t) { return run_session(a, t, adopt_store); }

}  // namespace

CommandSpec store_group() {
  using enum FlagKind;
  CommandSpec group = {.name = "store",
                       .summary = "Resolve problems with the object store of tiered topics",
                       .details = "narad cluster doctor says when one of these commands is needed.",
                       .exit_style = ExitCodeStyle::operators};
  group.children = {
      {.name = "claim",
       .summary = "Declare this cluster the only writer of the store",
       .details = "A cluster deletes no objects once it has seen a sign of another writer, as "
                  "after a restore. "
                  "First stop every copy of the cluster, or set tiering.read_only there.",
       .flags = {kOutput},
       .run = store_claim},
      {.name = "give-up",
       .operands = "TOPIC PARTITION",
       .operands_min = 2,
       .operands_max = 2,
       .summary = "Let consumers skip the lost objects of a partition",
       .details = "Without --accept-loss, it lists the offsets of the missing objects, and exits 1 "
                  "if there are any. "
                  "An object that you restore later is read again by a replay.",
       .flags = {{"accept-loss", 0, boolean, "false", "", "give the offsets up"},
                 {"offset", 0, integer, "0", "N",
                  "also give up what is damaged in the object that holds this offset"},
                 kOutput},
       .run = store_give_up},
      {.name = "release-fork",
       .operands = "TOPIC PARTITION",
       .operands_min = 2,
       .operands_max = 2,
       .summary = "Stop keeping the other history of a partition",
       .details = "Salvage the messages of that history first. After this command, its objects are "
                  "deleted when their offsets expire.",
       .flags = {kYes, kOutput},
       .run = store_release}};
  for (CommandSpec& command : group.children) {
    command.connects = true;
    command.exit_style = ExitCodeStyle::operators;
  }
  return group;
}

CommandSpec adopt_store_command() {
  using enum FlagKind;
  return {
      .name = "adopt-store",
      .summary = "Take over the tiered topics of a lost cluster",
      .details =
          "Lists the topics in the object store. With --yes, it creates them with their "
          "settings and schemas, at their offsets, and copies nothing. It refuses while another "
          "cluster writes to the store. It is safe to repeat.\n\n"
          "Messages from after the time in the column COMPLETE UNTIL may be missing. All messages "
          "from after the time in NEWEST are missing. The exit status is 1 if a topic is refused.",
      .flags = {{"yes", 'y', boolean, "false", "", "take the topics over"},
                {"store-id", 0, text, "", "ID",
                 "the cluster to take over, if the store has several"},
                kOutput},
      .connects = true,
      .exit_style = ExitCodeStyle::operators,
      .run = cluster_adopt};
}

}  // namespace narad::cli
