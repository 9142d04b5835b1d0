#include "internal/frontend/api/cluster/move_json.h"

#include <algorithm>
#include <vector>

#include "internal/cluster/metastore/rules/disk_rules.h"
#include "internal/cluster/metastore/rules/move_blocks.h"
#include "internal/cluster/metastore/rules/move_budget.h"
#include "internal/cluster/metastore/rules/move_rules.h"
#include "internal/core/model/replica_moves.h"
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

std::int64_t seconds_of(UnixMillis time) { return time.value() / 1000; }

void write_report(json::Writer& w, const wire::MoveReport& r, std::uint64_t budget) {
  w.begin_object().member("phase", r.phase);
  w.member("bytes_done", r.bytes_done).member("bytes_total", r.bytes_total);
  w.member("bytes_per_second", r.bytes_per_second);
  w.member("write_bytes_per_second", r.write_bytes_per_second);
  if (budget != 0) w.member("budget_bytes_per_second", budget);
  if (!r.slowed_by.empty()) w.member("slowed_by", r.slowed_by);
  if (const auto left = seconds_left(r)) w.member("seconds_left", *left);
  if (const auto stalled = stalled_seconds(r)) w.member("stalled_seconds", *stalled);
  w.member("passes", r.passes).member("attempts", r.attempts).member("frozen_ms", r.frozen_ms);
  if (!r.last_error.empty()) w.member("last_error", r.last_error);
  w.end_object();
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

// Writes the reasons why the move is blocked, and an explanation of each. Under contract 3,
// `blocked` is only the first reason that the metadata shows. `report` may be null.
void write_blocks(json::Writer& w, const State& state, const Assignment& move,
                  const wire::MoveReport* report, bool contract_3) {
  std::vector<std::string_view> blocks = metastore::blocks_of(state, move);
  if (contract_3 && !blocks.empty()) w.member("blocked", blocks.front());
  if (report != nullptr && !report->blocked.empty()) blocks.push_back(report->blocked);
  if (!contract_3) {
    w.key("blocked").begin_array();
    for (std::string_view block : blocks) w.value(block);
    w.end_array();
  }
  if (blocks.empty()) return;
  w.key("blocked_details").begin_array();
  for (std::string_view block : blocks) {
    const std::string text = metastore::explain_block(block, move.owner_node, move.target_node);
    if (!text.empty()) w.begin_object().member("rule", block).member("detail", text).end_object();
  }
  w.end_array();
}

// Writes `paused_by`, unless no pause applies to the move.
void write_pauses(json::Writer& w, const State& state, const Assignment& move) {
  const auto by = metastore::pauses_of(state, move);
  if (by.empty()) return;
  w.key("paused_by").begin_array();
  for (std::string_view one : by) w.value(one);
  w.end_array();
}

// Writes the fields of a running move, without the enclosing braces.
void write_running(json::Writer& w, const State& state, const metastore::Receivers& receivers,
                   const Running& running, const operations::ReportsByNode* reports,
                   bool contract_3) {
  const Assignment& a = *running.row;
  w.member("topic", running.partition.topic).member("partition", running.partition.partition);
  const auto [from, to] = ends_of(a);
  w.member("from", from.node).member("to", to.node).member("id", a.move_id);
  w.member("from_disk", from.disk).member("to_disk", to.disk);
  if (const metastore::Member* node = state.members.find(from.node);
      node != nullptr && to.node == from.node) {
    w.member("from_disk_path", metastore::disk_path(*node, from.disk));
    w.member("to_disk_path", metastore::disk_path(*node, to.disk));
  }
  if (running.record != nullptr) w.member("reason", running.record->reason);
  w.member("from_status", metastore::standing_of(state, from.node));
  w.member("to_status", metastore::standing_of(state, to.node));
  if (a.replicated()) {
    w.member("owner", a.owner_node);
    write_replica_fields(w, state, a);
    write_nodes(w, "to_replicas", nodes_in(a.goal));
  }
  Progress progress;
  if (reports != nullptr) progress = progress_of(running, *reports);
  write_blocks(w, state, a, progress.report, contract_3);
  write_pauses(w, state, a);
  if (a.move_rate != 0) w.member("max_bytes_per_second", a.move_rate);
  if (running.record != nullptr && running.record->started.value() > 0) {
    w.member("started_at", seconds_of(running.record->started));
  }
  if (progress.report != nullptr) {
    w.key("report");
    write_report(w, *progress.report, metastore::budget_of(state, receivers, a));
    w.key("worker");
    write_worker(w, state, to.node, *progress.report);
  } else if (reports != nullptr) {
    w.member("report_error", progress.error).member("worker_error", progress.error);
  }
}

// Writes the fields of an ended move, without the enclosing braces.
void write_ended(json::Writer& w, const MoveRecord& m) {
  w.member("topic", m.topic).member("partition", m.partition);
  w.member("from", m.from_node).member("to", m.to_node).member("id", m.move_id);
  w.member("from_disk", m.from_disk).member("to_disk", m.to_disk).member("reason", m.reason);
  w.member("outcome", metastore::to_string(m.outcome));
  if (!m.to_replicas.empty()) {
    write_nodes(w, "from_replicas", m.from_replicas);
    write_nodes(w, "to_replicas", m.to_replicas);
  }
  if (!m.why.empty()) w.member("why", m.why);
  if (m.started.value() > 0) w.member("started_at", seconds_of(m.started));
  if (m.ended.value() > 0) w.member("ended_at", seconds_of(m.ended));
  // The two times may come from different nodes' clocks, so `ended` can precede `started`.
  if (m.started.value() > 0 && m.ended >= m.started) {
    w.member("took_ms", m.ended.value() - m.started.value());
  }
  if (!m.receipt.empty() && json::is_payload(m.receipt)) w.key("receipt").raw(m.receipt);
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
  json::Writer w;
  // Needed only for the budgets in the reports.
  const metastore::Receivers receivers =
      shown.reports != nullptr ? metastore::receivers_of(state) : metastore::Receivers();
  w.begin_object().key("moves").begin_array();
  for_each_running(state, shown, [&](const Running& running) {
    w.begin_object();
    write_running(w, state, receivers, running, shown.reports, shown.contract_3);
    w.end_object();
  });
  w.end_array();
  if (state.moves_paused) w.member("paused", true);
  if (state.move_rate) w.member("max_bytes_per_second", *state.move_rate);
  if (state.moves_gentle) w.member("gentle", true);
  if (shown.history) {
    w.key("history").begin_array();
    for (const MoveRecord* m : ended_moves(state, shown)) {
      w.begin_object();
      write_ended(w, *m);
      w.end_object();
    }
    w.end_array();
  }
  w.end_object();
  return w.take() + "\n";
}

std::set<std::string> destinations(const State& state, const MovesShown& shown) {
  std::set<std::string> nodes;
  for_each_running(state, shown,
                   [&](const Running& running) { nodes.insert(reporter_of(*running.row)); });
  return nodes;
}

std::optional<std::string> move_body(const State& state, RaftIndex move_id,
                                     const operations::ReportsByNode& reports, bool contract_3) {
  json::Writer w;
  w.begin_object();
  if (const auto running = running_with(state, move_id)) {
    write_running(w, state, metastore::receivers_of(state), *running, &reports, contract_3);
    w.member("outcome", metastore::to_string(MoveOutcome::running));
  } else if (const MoveRecord* m = state.moves.find(metastore::move_key(move_id))) {
    write_ended(w, *m);
  } else {
    return std::nullopt;
  }
  w.end_object();
  return w.take() + "\n";
}

std::string destination_of(const State& state, RaftIndex move_id) {
  const auto running = running_with(state, move_id);
  return running ? reporter_of(*running->row) : std::string();
}

void write_too_slow(json::Writer& w, const std::optional<TooSlow>& slow) {
  if (!slow) return;
  w.key("will_not_converge").begin_object();
  w.member("write_bytes_per_second", slow->written);
  w.member("budget_bytes_per_second", slow->budget).end_object();
}

std::string start_body(const TopicPartition& partition, const metastore::StartAnswer& answer,
                       const std::optional<TooSlow>& slow) {
  const bool there = answer.outcome == metastore::StartOutcome::there;
  const Assignment& now = answer.now;
  const MoveEnds ends = now.moving() ? ends_of(now) : MoveEnds{answer.before.owner(), now.owner()};
  json::Writer w;
  w.begin_object().member("topic", partition.topic).member("partition", partition.partition);
  w.member("from", now.replicated() ? ends.from.node : answer.before.owner_node);
  w.member("to", ends.to.node).member("to_disk", ends.to.disk);
  if (now.replicated()) {
    write_nodes(w, "from_replicas", nodes_in(original_replicas(answer.before)));
    write_nodes(w, "to_replicas", nodes_in(planned_replicas(now)));
  }
  if (!there) w.member("id", answer.move_id);
  w.member("outcome", to_string(answer.outcome));
  write_too_slow(w, slow);
  w.end_object();
  return w.take() + "\n";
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

std::string throttle_body(const ThrottleSetting& throttle, std::optional<bool> changed) {
  const bool set = throttle.rate || throttle.gentle;
  json::Writer w;
  w.begin_object().member("set", set);
  if (set) w.member("max_bytes_per_second", throttle.rate.value_or(0));
  if (throttle.gentle) w.member("gentle", true);
  if (changed) w.member("changed", *changed);
  w.end_object();
  return w.take() + "\n";
}

Result<ThrottleSetting> parse_throttle(std::string body) {
  ThrottleSetting throttle;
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
  return ThrottleSetting{std::nullopt, true};
}

std::string pause_body(const State& state, const metastore::PauseRequest& request,
                       const metastore::PauseAnswer& answer) {
  json::Writer w;
  w.begin_object();
  if (request.partition) {
    w.member("topic", request.partition->topic).member("partition", request.partition->partition);
    w.member("id", answer.now.move_id);
  } else if (!request.node.empty()) {
    w.member("node", request.node);
  }
  w.member("paused", request.pause).member("changed", answer.changed);
  if (request.partition) write_pauses(w, state, answer.now);
  w.end_object();
  return w.take() + "\n";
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
