#include "internal/frontend/api/cluster/move_json.h"

#include <algorithm>
#include <vector>

#include "internal/cluster/metastore/rules/disk_rules.h"
#include "internal/cluster/metastore/rules/move_blocks.h"
#include "internal/cluster/metastore/rules/move_budget.h"
#include "internal/cluster/metastore/rules/move_rules.h"
#include "internal/core/model/topics/replica_moves.h"
#include "internal/frontend/api/cluster/node_status.h"
#include "internal/frontend/api/cluster/replica_json.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"
#include "pkg/json/decode.h"
#include "pkg/json/text.h"
#include "pkg/json/writer.h"

namespace narad::api {
namespace {

using metastore::MoveOutcome;
using metastore::MoveRecord;
using metastore::State;
using responses::RunningMove;

// A running move.
struct Running {
  TopicPartition partition;
  const Assignment* row = nullptr;
  const MoveRecord* record = nullptr;  // null if it was dropped from the history
};

bool fits(const MovesShown& shown, std::string_view topic, std::string_view from,
          std::string_view to) {
  if (!shown.topic.empty() && shown.topic != topic) return false;
  return shown.node.empty() || shown.node == from || shown.node == to;
}

template <class F>
void for_each_running(const State& state, const MovesShown& shown, const F& visit) {
  state.topics.for_each([&](const metastore::TopicRowPtr& topic) {
    for (std::uint32_t p = 0; p < topic->assignments.size(); ++p) {
      const Assignment& a = topic->assignments[p];
      if (!a.moving()) continue;
      const MoveEnds ends = ends_of(a);
      const bool adds_there =
          is_adding(a, shown.node) && fits(shown, topic->topic.name, shown.node, {});
      if (!adds_there && !fits(shown, topic->topic.name, ends.from.node, ends.to.node)) continue;
      visit(Running{{topic->topic.name, PartitionId(p)},
                    &a,
                    state.moves.find(metastore::move_key(a.move_id))});
    }
  });
}

std::optional<Running> running_with(const State& state, RaftIndex move_id) {
  std::optional<Running> found;
  for_each_running(state, {}, [&](const Running& running) {
    if (running.row->move_id == move_id) found = running;
  });
  return found;
}

// Returns the node that makes the move's copies, and reports on them.
const std::string& reporter_of(const Assignment& move) {
  return move.replicated() ? move.owner_node : move.target_node;
}

// The destination's report for a move, or the reason why there is none.
struct Progress {
  const wire::MoveReport* report = nullptr;
  std::string error;
};
Progress progress_of(const Running& running, const operations::ReportsByNode& reports) {
  const std::string& node = reporter_of(*running.row);
  const auto at = reports.find(node);
  if (at == reports.end()) return {nullptr, cat("node ", node, " was not queried")};
  if (!at->second) return {nullptr, at->second.error().text()};
  for (const wire::MoveReport& r : at->second.value().moves) {
    if (r.move.move_id == running.row->move_id) return {&r, {}};
  }
  return {nullptr, cat("node ", node, " has not started the move yet")};
}

std::vector<std::string> strings_of(const std::vector<std::string_view>& words) {
  return {words.begin(), words.end()};
}

// Adds the reasons why the move is blocked, and an explanation of each. `report` may be null.
void add_blocks(RunningMove& m, const State& state, const Assignment& move,
                const wire::MoveReport* report) {
  m.blocked = strings_of(metastore::blocks_of(state, move));
  if (!m.blocked.empty()) m.blocked_word = m.blocked.front();
  if (report != nullptr && !report->blocked.empty()) m.blocked.push_back(report->blocked);
  for (const std::string& block : m.blocked) {
    std::string text = metastore::explain_block(block, move.owner_node, move.target_node);
    if (!text.empty()) m.blocked_details.push_back({block, std::move(text)});
  }
}

RunningMove running_move(const State& state, const metastore::Receivers& receivers,
                         const Running& running, const operations::ReportsByNode* reports) {
  const Assignment& a = *running.row;
  const auto [from, to] = ends_of(a);
  RunningMove m{{running.partition, from.node, to.node, a.move_id, from.disk, to.disk}};
  if (const metastore::Member* node = state.members.find(from.node);
      node != nullptr && to.node == from.node) {
    m.has_disk_paths = true;
    m.from_disk_path = metastore::disk_path(*node, from.disk);
    m.to_disk_path = metastore::disk_path(*node, to.disk);
  }
  if (running.record != nullptr) {
    m.has_reason = true;
    m.reason = running.record->reason;
    m.started = running.record->started;
  }
  m.from_status = metastore::standing_of(state, from.node);
  m.to_status = metastore::standing_of(state, to.node);
  m.owner = a.owner_node;
  m.replicas = replica_nodes_of(state, a);
  m.to_replicas = nodes_in(a.goal);
  m.paused_by = strings_of(metastore::pauses_of(state, a));
  m.rate = a.move_rate;
  const auto [report, error] = reports != nullptr ? progress_of(running, *reports) : Progress();
  add_blocks(m, state, a, report);
  m.report_error = error;
  if (report == nullptr) return m;
  m.report = {*report, metastore::budget_of(state, receivers, a), seconds_left(*report),
              stalled_seconds(*report)};
  json::Writer w;
  write_worker(w, state, to.node, *report);
  m.worker_json = w.take();
  return m;
}

responses::EndedMove ended_move(const MoveRecord& r) {
  responses::EndedMove m{
      {{r.topic, r.partition}, r.from_node, r.to_node, r.move_id, r.from_disk, r.to_disk}};
  m.reason = r.reason;
  m.outcome = metastore::to_string(r.outcome);
  m.from_replicas = r.from_replicas;
  m.to_replicas = r.to_replicas;
  m.why = r.why;
  m.started = r.started;
  m.ended = r.ended;
  // The two times may come from different nodes' clocks, so `ended` can precede `started`.
  if (r.started.value() > 0 && r.ended >= r.started) m.took_ms = r.ended.minus(r.started);
  if (json::is_payload(r.receipt)) m.receipt_json = r.receipt;
  return m;
}

std::vector<const MoveRecord*> ended_moves(const State& state, const MovesShown& shown) {
  std::vector<const MoveRecord*> ended;
  state.moves.for_each([&](const std::shared_ptr<const MoveRecord>& m) {
    if (m->outcome == MoveOutcome::running) return;
    if (fits(shown, m->topic, m->from_node, m->to_node)) ended.push_back(m.get());
  });
  const std::size_t count = std::min(*shown.history, ended.size());
  std::partial_sort(ended.begin(), ended.begin() + static_cast<std::ptrdiff_t>(count), ended.end(),
                    [](const MoveRecord* a, const MoveRecord* b) {
                      return a->ended_at != b->ended_at ? a->ended_at > b->ended_at
                                                        : a->move_id > b->move_id;
                    });
  ended.resize(count);
  return ended;
}

std::string_view to_string(metastore::StartOutcome outcome) {
  switch (outcome) {
    case metastore::StartOutcome::started:
      return "started";
    case metastore::StartOutcome::given:
      return "given";
    case metastore::StartOutcome::there:
      return "there";
    case metastore::StartOutcome::on_its_way:
      return "on_its_way";
    case metastore::StartOutcome::refused:
      break;
  }
  return "refused";
}

}  // namespace

std::optional<std::uint64_t> stalled_seconds(const wire::MoveReport& r) {
  if (r.phase == "paused") return std::nullopt;
  const bool never_listed =
      r.bytes_total == 0 && (r.phase == "waiting_for_source" || r.blocked == "source_data_missing");
  const bool lacks = never_listed || r.bytes_done < r.bytes_total;
  if (!lacks || r.moved_ms_ago < kStalledAfterMs) return std::nullopt;
  return r.moved_ms_ago / 1000;
}

std::optional<std::uint64_t> seconds_left(const wire::MoveReport& r) {
  if (r.bytes_total == 0 || r.phase == "paused" || stalled_seconds(r)) return std::nullopt;
  const std::uint64_t left = r.bytes_total > r.bytes_done ? r.bytes_total - r.bytes_done : 0;
  if (left == 0) return 0;
  if (r.bytes_per_second <= r.write_bytes_per_second) return std::nullopt;
  const std::uint64_t rate = r.bytes_per_second - r.write_bytes_per_second;
  return left / rate + (left % rate != 0 ? 1 : 0);
}

std::string moves_body(const State& state, const MovesShown& shown) {
  // Needed only for the budgets in the reports.
  const metastore::Receivers receivers =
      shown.reports != nullptr ? metastore::receivers_of(state) : metastore::Receivers();
  responses::MovesBody body{{}, state.moves_paused, {state.move_rate, state.moves_gentle}, {}};
  for_each_running(state, shown, [&](const Running& running) {
    body.moves.push_back(running_move(state, receivers, running, shown.reports));
  });
  if (shown.history) {
    body.has_history = true;
    for (const MoveRecord* m : ended_moves(state, shown)) body.history.push_back(ended_move(*m));
  }
  return to_body(body);
}

std::set<std::string> destinations(const State& state, const MovesShown& shown) {
  std::set<std::string> nodes;
  for_each_running(state, shown,
                   [&](const Running& running) { nodes.insert(reporter_of(*running.row)); });
  return nodes;
}

std::optional<std::string> move_body(const State& state, RaftIndex move_id,
                                     const operations::ReportsByNode& reports) {
  if (const auto running = running_with(state, move_id)) {
    RunningMove m = running_move(state, metastore::receivers_of(state), *running, &reports);
    m.outcome = metastore::to_string(MoveOutcome::running);
    return to_body(m);
  }
  const MoveRecord* record = state.moves.find(metastore::move_key(move_id));
  return record != nullptr ? std::optional(to_body(ended_move(*record))) : std::nullopt;
}

std::string destination_of(const State& state, RaftIndex move_id) {
  const auto running = running_with(state, move_id);
  return running ? reporter_of(*running->row) : std::string();
}

std::string start_body(const TopicPartition& partition, const metastore::StartAnswer& answer,
                       const std::optional<TooSlow>& slow) {
  const Assignment& now = answer.now;
  const MoveEnds ends = now.moving() ? ends_of(now) : MoveEnds{answer.before.owner(), now.owner()};
  const std::string& from = now.replicated() ? ends.from.node : answer.before.owner_node;
  responses::StartBody body{partition, from, ends.to.node, ends.to.disk};
  if (now.replicated()) {
    body.from_replicas = nodes_in(original_replicas(answer.before));
    body.to_replicas = nodes_in(planned_replicas(now));
  }
  if (answer.outcome != metastore::StartOutcome::there) body.id = answer.move_id;
  body.outcome = to_string(answer.outcome);
  body.slow = slow;
  return to_body(body);
}

std::string abort_body(const State& state, const TopicPartition& partition,
                       const metastore::AbortAnswer& answer) {
  json::Writer w;
  w.begin_object().member("topic", partition.topic).member("partition", partition.partition);
  const MoveEnds ends = ends_of(answer.read);
  const std::string &from = ends.from.node, &to = ends.to.node;
  w.member("id", answer.read.move_id)
      .member("from", from)
      .member("to", to)
      .member("outcome", "aborted");
  w.member("owner", answer.now.owner_node).member("target", ends_of(answer.now).to.node);
  if (answer.now.replicated()) write_nodes(w, "replica_nodes", nodes_in(answer.now.replicas));
  w.key("move").begin_object().member("topic", partition.topic);
  w.member("partition", partition.partition).member("from", from).member("to", to);
  w.member("from_status", metastore::standing_of(state, from));
  w.member("to_status", metastore::standing_of(state, to)).end_object();
  w.member("note", cat("The move was aborted, and ", narad::to_string(partition), " stays on ",
                       joined(nodes_in(original_replicas(answer.now))), "."));
  w.end_object();
  return w.take() + "\n";
}

Result<responses::Throttle> parse_throttle(std::string body) {
  responses::Throttle throttle;
  NARAD_TRY(auto document, json::parse_body(std::move(body)));
  json::Decoder d(document.root());
  d.field("max_bytes_per_second", throttle.rate).field("gentle", throttle.gentle);
  NARAD_TRY(d.finish());
  if (!throttle.gentle) {
    if (throttle.rate) return throttle;
    return bad_input("max_bytes_per_second is required (0 for no limit), unless gentle is true");
  }
  if (throttle.rate.value_or(0) != 0) {
    return bad_input("a gentle throttle has no rate: give either gentle or max_bytes_per_second");
  }
  return responses::Throttle{std::nullopt, true};
}

std::string pause_body(const State& state, const metastore::PauseRequest& request,
                       const metastore::PauseAnswer& answer) {
  responses::PauseBody body{request.partition, request.node, request.pause, answer.changed,
                            answer.now.move_id};
  if (request.partition) body.paused_by = strings_of(metastore::pauses_of(state, answer.now));
  return to_body(body);
}

Result<metastore::MoveRequest> parse_move_request(std::string body) {
  metastore::MoveRequest request;
  std::optional<std::uint32_t> partition;
  NARAD_TRY(auto document, json::parse_body(std::move(body)));
  json::Decoder d(document.root());
  d.field("topic", request.partition.topic)
      .field("partition", partition)
      .field("to", request.to)
      .field("disk", request.disk)
      .field("replicas", request.replicas)
      .field("max_bytes_per_second", request.max_bytes_per_second);
  NARAD_TRY(d.finish());
  if (request.partition.topic.empty()) return bad_input("topic is required");
  if (!partition) return bad_input("partition is required");
  if (!request.replicas.empty() && !(request.to.empty() && request.disk.empty())) {
    return bad_input("replicas cannot be combined with to or disk");
  }
  if (request.to.empty() && request.disk.empty() && request.replicas.empty()) {
    return bad_input("to is required: the id of the destination node");
  }
  request.partition.partition = PartitionId(*partition);
  return request;
}

}  // namespace narad::api
