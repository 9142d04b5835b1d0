#include "internal/replication/mirror/sender.h"

#include <algorithm>
#include <set>

#include "internal/core/wire/broker_messages.h"
#include "internal/replication/mirror/format.h"
#include "internal/replication/mirror/mirror_calls.h"
#include "internal/replication/mirror/rules.h"
#include "pkg/async/timeout.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"

namespace narad::mirror {
namespace {

// A write also goes to the next node if it is not confirmed within this time.
constexpr Nanos kSlowAfter = std::chrono::milliseconds(80);
// A write fails after this much silence, or when it has been on its way for kWriteTransitMax.
constexpr Nanos kWriteDeadline = std::chrono::seconds(5);
constexpr Nanos kWriteTransitMax = std::chrono::seconds(30);
// Nodes that refuse a write, or cannot be reached, are tried again for this long.
constexpr Nanos kRetryFor = std::chrono::seconds(1);
constexpr Nanos kFailureRemembered = std::chrono::seconds(30);
// With one more record of the largest size, a write still fits the replica lane.
constexpr std::size_t kPartBytesMax = 8u << 20;

// Returns about the size of a write of the first messages that belong to one topic.
std::size_t usual_write_bytes(std::span<const MessagePtr> messages) {
  constexpr std::size_t kRecordOverhead = 96;
  std::size_t bytes = 0;
  for (const MessagePtr& m : messages) {
    if (m->incarnation != messages.front()->incarnation || bytes >= kPartBytesMax) break;
    bytes += kRecordOverhead + m->topic.size() + m->bytes();
  }
  return bytes;
}

}  // namespace

// Records of one group that go into one write. They need the same number of mirrors.
struct Sender::Part {
  Part(Env& env, std::uint32_t mirrors)
      : needed(mirrors),
        sent_at(env.clock.mono()),
        deadline(Deadline::after(env, kWriteDeadline)),
        answered(env) {}
  bool is_confirmed() const { return confirmed.size() >= needed; }
  void give_up() {
    given_up = true;
    answered.notify_all();
  }

  const std::size_t needed;
  const Nanos sent_at;
  Nanos progress_at = sent_at;  // when it was last known to be on its way to a mirror
  Deadline deadline;
  std::uint64_t queued = 0;  // see SendWindow::adapt()
  std::string body;
  std::size_t records = 0;
  // Each node is in at most one of these, so it counts once.
  std::set<std::string> confirmed, writing, failed;
  std::string last_error = "no other node has answered";
  bool given_up = false;
  Event answered;
};

class Sender::Copies final : public ingress::GroupCopies {
 public:
  Copies(Sequence first, std::size_t count) : first_(first), part_of_(count) {}
  void assign(std::size_t index, const std::shared_ptr<Part>& part) {
    if (part->records++ == 0) parts.push_back(part);
    part_of_[index] = part.get();
  }

  bool any_sent(Sequence first, std::size_t count) const override {
    return std::ranges::any_of(parts_of(first, count), [](const Part* p) { return p != nullptr; });
  }

  Task<Result<void>> confirmed(Sequence first, std::size_t count) override {
    for (Part* part : parts_of(first, count)) {
      while (part != nullptr && !part->is_confirmed()) {
        if (part->given_up) {
          co_return Error(
              Errc::unknown_outcome,
              cat("the topic's min_in_sync needs the message on ",
                  counted(part->needed, "other node"), ", but ", part->confirmed.size(),
                  " confirmed it (", part->last_error,
                  "). This node has it and may still deliver it; send it again to be sure"));
        }
        co_await part->answered.wait();
      }
    }
    co_return ok();
  }

  std::vector<std::shared_ptr<Part>> parts;

 private:
  std::span<Part* const> parts_of(Sequence first, std::size_t count) const {
    return std::span(part_of_).subspan(first.minus(first_), count);
  }
  const Sequence first_;
  std::vector<Part*> part_of_;  // by position in the group; null if the record is not mirrored
};

std::uint32_t mirrors_needed(const metastore::State& state, const std::string& topic,
                             Incarnation incarnation) {
  const metastore::TopicRow* row = state.topics.find(topic);
  return row != nullptr && row->topic.incarnation == incarnation ? row->topic.min_in_sync - 1 : 0;
}

Sender::Sender(Env& env, std::string node_id, metastore::Proposer& metastore, peer::Caller& caller,
               metrics::Registry& registry)
    : env_(env),
      node_id_(std::move(node_id)),
      metastore_(metastore),
      caller_(caller),
      extra_writes_(registry.counter("narad_mirror_extra_writes_total")),
      unconfirmed_(registry.counter("narad_mirror_unconfirmed_records_total")),
      window_changed_(env),
      tasks_(env),
      doubted_(env, caller, tasks_) {}

bool Sender::holds_back(const Message& message, std::uint64_t staged_bytes) const {
  const auto is_full = [=](const Flow& flow) {
    return flow.unconfirmed_bytes + staged_bytes >= flow.window.bytes();
  };
  if (std::ranges::none_of(flows_, is_full)) return false;
  const std::uint32_t needed =
      mirrors_needed(*metastore_.view(), message.topic, message.incarnation);
  return needed > 0 && is_full(flows_.at(needed));
}

bool Sender::is_in_doubt(const Message& message) const {
  if (doubted_.size() == 0) return false;
  const metastore::ViewPtr view = metastore_.view();
  const std::uint32_t needed = mirrors_needed(*view, message.topic, message.incarnation);
  return needed > 0 && view->members.size() <= needed + doubted_.size();
}

Task<Result<void>> Sender::find_room(std::span<const MessagePtr> messages) {
  const Message& first = *messages.front();
  const std::uint32_t needed = mirrors_needed(*metastore_.view(), first.topic, first.incarnation);
  const std::vector<std::string> nodes = candidates();
  const DoubtedMirrors::Wanted wanted{needed, usual_write_bytes(messages), kRetryFor,
                                      kWriteDeadline};
  const Result<void> found = co_await doubted_.find_room(nodes, wanted);
  if (found) co_return ok();
  co_return Error(Errc::unavailable,
                  cat("the topic's min_in_sync needs the message on ",
                      counted(needed, "other node"), ", but too few can take it (",
                      found.error().text(), "). It was not stored; retry later"));
}

std::shared_ptr<ingress::GroupCopies> Sender::send(OriginId origin, Sequence first,
                                                   std::span<const MessagePtr> messages) {
  const metastore::ViewPtr view = metastore_.view();
  std::shared_ptr<Copies> copies;
  std::map<std::uint32_t, std::shared_ptr<Part>> filling;  // by the number of mirrors
  std::uint32_t needed = 0;
  for (std::size_t i = 0; i < messages.size(); ++i) {
    const Message& m = *messages[i];
    if (i == 0 || m.incarnation != messages[i - 1]->incarnation ||
        m.topic != messages[i - 1]->topic) {
      needed = mirrors_needed(*view, m.topic, m.incarnation);
    }
    if (needed == 0) continue;
    if (!copies) copies = std::make_shared<Copies>(first, messages.size());
    std::shared_ptr<Part>& part = filling[needed];
    if (!part || part->body.size() >= kPartBytesMax) {
      part = std::make_shared<Part>(env_, needed);
      part->body.reserve(usual_write_bytes(messages.subspan(i)));
    }
    add_to_write(part->body, origin, first.plus(i), m);
    copies->assign(i, part);
  }
  window_changed_.notify_all();  // no bytes are staged any more
  if (!copies) return nullptr;
  for (const auto& part : copies->parts) {
    Flow& flow = flows_.at(part->needed);
    flow.unconfirmed_bytes += part->body.size();
    part->queued = flow.unconfirmed_bytes;
    if (tasks_.stopping()) part->give_up();
    tasks_.spawn("mirror: deliver", deliver(part));
  }
  return copies;
}

std::vector<std::string> Sender::candidates() {
  const Nanos now = env_.clock.mono();
  std::erase_if(failed_at_, [&](const auto& f) { return now - f.second > kFailureRemembered; });
  std::vector<Candidate> members;
  const metastore::ViewPtr view = metastore_.view();
  view->members.for_each([&](const auto& m) {
    Candidate member{m->id, m->status == metastore::MemberStatus::dead || m->draining || m->held()};
    if (const auto f = failed_at_.find(m->id); f != failed_at_.end()) member.failed_at = f->second;
    member.zone = m->zone;
    members.push_back(std::move(member));
  });
  return order_mirrors(std::move(members), node_id_);
}

void Sender::start_writes(const std::shared_ptr<Part>& part, std::size_t count) {
  const auto keeps_up = [&](const std::string& node) {
    return writing_bytes_[node] < flows_.at(part->needed).window.bytes();
  };
  std::vector<std::string> nodes, behind;
  for (std::string& node : candidates())
    (keeps_up(node) ? nodes : behind).push_back(std::move(node));
  nodes.insert(nodes.end(), behind.begin(), behind.end());
  for (std::string& node : nodes) {
    if (count == 0) return;
    // A further copy of a write that is making progress would only add to a full link's queue.
    if (!keeps_up(node) && part->confirmed.size() + part->writing.size() >= part->needed &&
        env_.clock.mono() - part->progress_at < kRetryFor)
      return;
    if (part->confirmed.contains(node) || part->writing.contains(node) ||
        part->failed.contains(node))
      continue;
    if (part->confirmed.size() + part->writing.size() + part->failed.size() >= part->needed)
      extra_writes_.add();
    part->writing.insert(node);
    writing_bytes_[node] += part->body.size();
    tasks_.spawn("mirror: write", write_to(part, std::move(node)));
    --count;
  }
}

// Producers wait without a timer of their own, so this gives up however it ends.
Task<void> Sender::deliver(std::shared_ptr<Part> part) {
  const std::unique_ptr<Part, void (*)(Part*)> at_end(part.get(), [](Part* p) { p->give_up(); });
  const Deadline retries = Deadline::after(env_, kRetryFor);
  Deadline slow = Deadline::after(env_, kSlowAfter);
  while (!part->is_confirmed() && !part->deadline.passed(env_)) {
    const std::size_t missing = part->needed - part->confirmed.size();
    if (slow.passed(env_)) {
      if (part->writing.empty() && retries.passed(env_)) break;
      for (const std::string& node : part->writing) failed_at_[node] = env_.clock.mono();
      start_writes(part, missing);
      // The nodes that were not tried yet had their turn first.
      if (!retries.passed(env_)) part->failed.clear();
      slow = Deadline::after(env_, kSlowAfter);
    }
    if (part->writing.size() < missing) start_writes(part, missing - part->writing.size());
    (void)co_await part->answered.wait_for(slow.left(env_));
  }
  if (!part->is_confirmed()) {
    unconfirmed_.add(static_cast<double>(part->records));
    // The producer may repeat its message before these calls end.
    const Error silence(Errc::unavailable, "it has not confirmed a write in time");
    for (const std::string& node : part->writing)
      doubted_.note_failure(node, part->body.size(), silence);
  }
  Flow& flow = flows_.at(part->needed);
  flow.unconfirmed_bytes -= part->body.size();
  flow.window.adapt(part->queued, part->progress_at - part->sent_at);
  window_changed_.notify_all();
}

Task<void> Sender::write_to(std::shared_ptr<Part> part, std::string node) {
  peer::Call call = rpc::kWrite.call(part->body);
  call.on_progress = [this, &part] {
    part->progress_at = env_.clock.mono();
    if (part->progress_at - part->sent_at < kWriteTransitMax)
      part->deadline = Deadline::after(env_, kWriteDeadline);
  };
  const auto answer =
      co_await caller_.call(node, rpc::kWrite.lane, std::move(call), part->deadline.left(env_));
  part->writing.erase(node);
  writing_bytes_[node] -= part->body.size();
  if (answer && answer.value().status == 204) {
    part->confirmed.insert(node);
    doubted_.note_room(node, part->body.size());
  } else {
    const Error why = answer ? wire::decode_error(answer.value().body) : answer.error();
    part->last_error = cat(node, ": ", why.text());
    part->failed.insert(node);
    doubted_.note_failure(node, part->body.size(), why);
    failed_at_[node] = env_.clock.mono();
  }
  part->answered.notify_all();
}

}  // namespace narad::mirror
