#include "internal/messages/freeing/relief.h"

#include <algorithm>
#include <set>
#include <utility>

#include "internal/cluster/peer/peers.h"
#include "internal/cluster/peer/rpc.h"
#include "internal/cluster/peer/server.h"
#include "internal/core/wire/broker_messages.h"
#include "internal/messages/interface/backlogs.h"
#include "internal/storage/datadir/disk_space.h"
#include "pkg/async/concurrent_tasks.h"
#include "pkg/base/assert.h"
#include "pkg/base/text.h"

namespace narad::freeing {
namespace {

using namespace std::chrono_literals;

// The request is a wire::FreeCall. The caller only needs to know that a response arrived.
constexpr peer::Procedure kFree{.path = "/peer/v1/free", .lane = peer::Lane::data, .deadline = 4s};
constexpr Nanos kReliefTick = 1s;
// The owner's next call tells a follower what has been freed.
constexpr Nanos kFollowerDelay = 100ms;
constexpr Nanos kRestAfterRefusal = 5s;
// A closed replica changes only by retention, or by the passing of its window.
constexpr Nanos kClosedSurveyLasts = 30s;
// While no volume is short, a survey only shows what could be freed, and must cost little.
constexpr Nanos kIdleSurveyPauseMin = 5s, kIdleClosedSurveyLasts = 10min;
constexpr int kIdleSurveyPauseFactor = 100;
constexpr Nanos kVolumesListedFor = 1min;
// The WAL goes on refusing for a moment after there is room.
constexpr Nanos kWalLag = 2s;

bool is_behind(const Assignment& row, std::string_view node) {
  return row.is_follower(node) && !row.is_in_sync(*row.replica_on(node));
}

// A producer may have no right to know of other topics, so only its own is named.
std::string why_held(const HeldSpace& held, const TopicPartition& id, std::string_view topic) {
  const bool own = id.topic == topic;
  const auto text = [&](std::string_view cause, std::string_view remedy) {
    return cat("; in ", own ? "partition " + to_string(id) : "another topic", ", ", cause, ": ",
               remedy, " (`narad cluster doctor` has the details)");
  };
  switch (held.by) {
    case HeldSpace::By::nothing:
      break;
    case HeldSpace::By::message:
    case HeldSpace::By::many:
      return text("unsettled messages hold them", "consume or delete those");
    case HeldSpace::By::no_room:
      return text("unsettled messages hold them, and their copies do not fit",
                  "consume or delete those, or add space");
    case HeldSpace::By::child:
      return text("a child has not copied them", "let it catch up, or detach it");
    case HeldSpace::By::unreadable:
      return text("an unreadable record holds them", "repair it, or give it up");
    case HeldSpace::By::window:
      return text("the deduplication window holds them", "wait until it has passed");
    case HeldSpace::By::failure:
      return text("the owner fails to free them", "correct the cause of its error");
  }
  return ", and `narad cluster doctor` says what holds them";
}

// Likewise. `largest` is the topic whose unsettled messages take `bytes`.
std::string why_backlog(std::string_view largest, std::uint64_t bytes, std::string_view topic) {
  return cat("; unsettled messages of ",
             largest == topic ? cat("topic ", topic)
                              : "another topic, which `narad cluster doctor` names,",
             " take ", format_bytes(bytes),
             " of it: consume or purge those, or give that topic a retention");
}

Task<http::Response> serve_free(std::function<Task<void>(wire::FreeCall)> serve,
                                http::Request request) {
  auto call = wire::decode_free_call(request.body);
  if (!call) co_return http::json_response(400, wire::encode_error(call.error()));
  co_await serve(std::move(call).value());
  co_return http::json_response(200, "{}");
}

}  // namespace

Relief::Relief(Env& env, Uses uses, Freer& freer)
    : env_(env),
      uses_(std::move(uses)),
      freer_(freer),
      local_(
          [self = uses_.partitions.data().identity().node_id](const Topic&, const Assignment& row) {
            return row.used && row.disk_on(self) != nullptr;
          }),
      limited_([self = uses_.partitions.data().identity().node_id](const Topic& topic,
                                                                   const Assignment& row) {
        return row.used && row.owner_node == self && topic.max_size_bytes > 0 &&
               topic.freed_after_ms();
      }),
      wake_(env),
      round_ended_(env) {}

void Relief::add_route(peer::Server& server) {
  server.route(kFree, [this](peer::Sender from, http::Request r) {
    const auto serve_call = [this, node = std::move(from.node_id)](wire::FreeCall call) {
      return serve(std::move(call), node);
    };
    return serve_free(serve_call, std::move(r));
  });
}

bool Relief::any_topic_frees() {
  const metastore::ViewPtr view = uses_.metastore.view();
  if (std::exchange(topics_version_, view->versions.topics) != view->versions.topics) {
    any_topic_frees_ = false;
    view->topics.for_each([&](const metastore::TopicRowPtr& row) {
      any_topic_frees_ = any_topic_frees_ || row->topic.freed_after_ms();
    });
  }
  return any_topic_frees_;
}

// ---- disks -------------------------------------------------------------------------------------

Task<void> Relief::watch_disks() {
  for (Nanos pause = kReliefTick;;) {
    if (!urgent_) (void)co_await wake_.wait_for(pause);
    const bool urgent = std::exchange(urgent_, false);
    if (!urgent && !any_topic_frees()) {
      replicas_.clear();
      publish_freeable({});
      continue;
    }
    const Nanos began = env_.clock.mono();
    NARAD_ASSERT(rounds_ended_ == rounds_begun_, "rounds do not overlap");
    ++rounds_begun_;
    co_await run_round(urgent);
    rounds_ended_ = rounds_begun_;
    round_ended_.notify_all();
    // A survey of very many replicas must not take all of the disk's time.
    pause = std::clamp<Nanos>(env_.clock.mono() - began, kReliefTick, kRestAfterRefusal);
  }
}

Task<std::vector<Relief::Volume>> Relief::measure_volumes() {
  const datadir::DataDir& data = uses_.partitions.data();
  if (env_.clock.mono() >= other_volumes_due_) {
    other_volumes_due_ = env_.clock.mono() + kVolumesListedFor;
    auto list = [&fs = env_.fs, disks = data.disks()] { return datadir::other_volumes(fs, disks); };
    const auto others = co_await blocking(env_, "freeing: volumes", std::move(list));
    other_volumes_.clear();
    for (const datadir::VolumeSpace& other : others) other_volumes_.push_back(other.path);
  }
  std::vector<std::pair<std::string, std::string>> paths;  // with the id of their disk, if any
  for (const std::string& path : other_volumes_) paths.emplace_back(path, "");
  for (const datadir::Disk& disk : data.disks()) {
    if (disk.missing.empty())
      paths.emplace_back(join_path(disk.path, datadir::kTopicsName), disk.id);
  }
  auto measure = [&fs = env_.fs, wal = data.ingress_path(), paths = std::move(paths)] {
    const auto of_wal = fs.stat(wal);
    std::vector<Volume> volumes;
    for (const auto& [path, disk] : paths) {
      const auto stat = fs.stat(path);
      const auto space = fs.space(path);
      if (!stat || !space) continue;
      const std::uint64_t id = stat.value().volume;
      auto volume = std::ranges::find(volumes, id, &Volume::id);
      if (volume == volumes.end())
        volume = volumes.insert(volume, {id, space.value(), of_wal && of_wal.value().volume == id});
      if (!disk.empty()) volume->disks.push_back(disk);
    }
    return volumes;
  };
  co_return co_await blocking(env_, "freeing: disk space", std::move(measure));
}

Task<void> Relief::run_round(bool urgent) {
  std::vector<std::pair<Volume, std::uint64_t>> lacking;
  const std::map<std::string, std::uint64_t> wanted = std::exchange(wanted_, {});
  volumes_ = co_await measure_volumes();
  for (const Volume& volume : volumes_) {
    const auto [total, available] = std::pair(volume.space.total, volume.space.available);
    std::uint64_t bytes = shortfall(total, available);
    // One large write can be refused before the disk counts as short.
    if (bytes == 0 && urgent && volume.has_wal && is_refusing(total, available))
      bytes = shortfall(total, 0) / 2;
    for (const std::string& disk : volume.disks) {
      if (const auto at = wanted.find(disk); at != wanted.end() && at->second > available)
        bytes = std::max(bytes, at->second - available);
    }
    if (bytes > 0) lacking.emplace_back(volume, bytes);
  }
  finished_ = {};
  const metastore::ViewPtr view = uses_.metastore.view();
  if (lacking.empty()) {
    const Nanos began = env_.clock.mono();
    if (began < survey_due_) co_return;
    co_await survey_replicas(view, kIdleClosedSurveyLasts);
    publish_freeable(volumes_);
    survey_due_ =
        began + std::max(kIdleSurveyPauseMin, kIdleSurveyPauseFactor * (env_.clock.mono() - began));
    co_return;
  }
  co_await survey_replicas(view, kClosedSurveyLasts);
  std::map<std::string, std::vector<wire::FreeRequest>> by_owner;
  for (const auto& [volume, bytes] : lacking) choose_requests(*view, volume, bytes, by_owner);
  ConcurrentTasks calls(env_);
  for (auto& [owner, requests] : by_owner) calls.add(ask(owner, std::move(requests)));
  co_await calls.run();
  if (!by_owner.empty()) {
    co_await sleep_for(env_, kFollowerDelay);
    co_await survey_replicas(uses_.metastore.view(), kClosedSurveyLasts);
  }
  publish_freeable(volumes_);
  const auto wal =
      std::ranges::find_if(lacking, [](const auto& item) { return item.first.has_wal; });
  if (wal == lacking.end()) co_return;
  finished_ = finished_on(wal->first.id);
  for (const auto& [id, replica] : replicas_) {
    if (replica.volume == wal->first.id && replica.asked_at && replica.oldest > *replica.asked_at)
      freed_for_wal_at_ = env_.clock.mono();
  }
}

Task<void> Relief::survey_replicas(metastore::ViewPtr view, Nanos closed_for) {
  std::map<TopicPartition, Replica> known = std::exchange(replicas_, {});
  local_.for_each(*view, [&](const metastore::TopicRow& topic, PartitionId p,
                             const Assignment& row) {
    const TopicPartition id{topic.topic.name, p};
    auto old = known.extract(id);
    Replica& replica =
        old ? replicas_.insert(replicas_.end(), std::move(old))->second : replicas_[id];
    if (std::exchange(replica.topic_changed_at, topic.changed_at) != topic.changed_at) {
      replica.surveyed_at.reset();
      replica.rests_until = Nanos(0);
    }
    if (const std::pair log(row.incarnation, row.reset_id); std::exchange(replica.log, log) != log)
      replica.ages = {};
  });
  for (auto& [id, replica] : replicas_) {
    const bool open = uses_.partitions.find_replica(id) != nullptr;
    if (!open && replica.surveyed_at && env_.clock.mono() < *replica.surveyed_at + closed_for)
      continue;
    Result<Survey> found = co_await survey(env_, uses_.partitions, view, id, std::nullopt);
    replica.surveyed_at = open ? std::nullopt : std::optional(env_.clock.mono());
    replica.offers.clear();
    replica.finished_bytes = replica.freeable_bytes = replica.bytes = 0;
    if (!found) continue;
    LogFacts& log = found.value().log;
    log.measures = freer_.measures(id);
    const Topic& topic = view->topics.find(id.topic)->topic;
    const Assignment& row = *view->assignment(id.topic, id.partition);
    replica.volume = found.value().volume;
    replica.oldest = log.oldest();
    replica.frees = topic.freed_after_ms().has_value();
    replica.ages.note(log.segments, log.committed, env_.clock.boot());
    const Terms terms = terms_of(topic, uses_.clock, uses_.gain_min_if_short());
    Terms aged = with_ages(terms, topic, replica.ages, env_.clock.boot());
    add_offers(log, aged, 0, replica.offers);
    aged.wanted = log.end();
    aged.room = found.value().available / 2;
    // Only the owner knows whether its attempts fail.
    replica.held = freer_.held(id);
    if (replica.held.by == HeldSpace::By::nothing) replica.held = plan_freeing(log, aged).held;
    for (const Offer& offer : replica.offers) replica.finished_bytes += offer.bytes;
    for (const seglog::SegmentInfo& segment : log.segments) replica.bytes += segment.bytes;
    if (replica.frees && !row.remote.active())
      replica.freeable_bytes = certain_bytes(replica.offers);
    // A follower that is behind gets no acks, so only its owner knows what is settled.
    if (is_behind(row, uses_.partitions.data().identity().node_id) && log.oldest() < log.end())
      replica.offers.push_back({.end = log.end(), .written = kAnyTime});
  }
}

void Relief::choose_requests(const metastore::State& view, const Volume& volume,
                             std::uint64_t bytes,
                             std::map<std::string, std::vector<wire::FreeRequest>>& by_owner) {
  const Nanos now = env_.clock.mono();
  std::vector<decltype(replicas_)::iterator> replicas;
  std::vector<Offer> offers;
  for (auto at = replicas_.begin(); at != replicas_.end(); ++at) {
    auto& [id, replica] = *at;
    if (replica.volume != volume.id || !replica.frees) continue;
    // One that cannot give up its segments must not keep the others from being asked.
    if (std::exchange(replica.asked_at, std::nullopt) == replica.oldest)
      replica.rests_until =
          now + (replica.offers.empty() || !replica.offers.front().certain ? kRestAfterRefusal
                                                                           : kReliefTick);
    // Freeing takes the objects of a tiered log too, and uploads make room without that.
    const bool spared = view.assignment(id.topic, id.partition)->remote.active() &&
                        !is_refusing(volume.space.total, volume.space.available);
    if (now < replica.rests_until || spared) continue;
    for (const Offer& offer : replica.offers) offers.emplace_back(offer).replica = replicas.size();
    replicas.push_back(at);
  }
  std::map<std::size_t, Offset> wanted;
  for (const Offer& offer : choose_offers(std::move(offers), bytes))
    wanted[offer.replica] = std::max(wanted[offer.replica], offer.end);
  for (const auto& [index, below] : wanted) {
    auto& [id, replica] = *replicas[index];
    const Assignment& row = *view.assignment(id.topic, id.partition);
    by_owner[row.owner_node].push_back(
        {id, row.incarnation, replica.oldest, below, volume.space.available});
    replica.asked_at = replica.oldest;
    replica.surveyed_at.reset();
  }
}

// Returns whether the owner has responded.
Task<bool> Relief::ask(std::string owner, std::vector<wire::FreeRequest> requests) {
  while (!requests.empty()) {
    wire::FreeCall body;
    const bool is_local = owner == uses_.partitions.data().identity().node_id;
    for (; !requests.empty() && (is_local || body.requests.size() < wire::kFreeRequestsMax);
         requests.pop_back())
      body.requests.push_back(std::move(requests.back()));
    if (!co_await call(owner, std::move(body))) co_return false;
  }
  co_return true;
}

Task<bool> Relief::call(std::string node, wire::FreeCall body) {
  if (node == uses_.partitions.data().identity().node_id) {
    co_await serve(std::move(body), "");
    co_return true;
  }
  if (uses_.peers == nullptr) co_return false;
  const auto response = co_await peer::send(*uses_.peers, node, kFree, wire::encode(body));
  co_return response.has_value();
}

Task<void> Relief::serve(wire::FreeCall call, std::string caller) {
  if (call.missing_bytes > 0) want_more_room(call.disk, call.missing_bytes);
  for (wire::FreeRequest& request : call.requests) {
    if (request.fits_bytes)
      request.below = co_await end_that_fits(request.partition, *request.fits_bytes);
  }
  co_await freer_.free_now(std::move(call.requests), std::move(caller));
}

Relief::Finished Relief::finished_on(std::uint64_t volume) const {
  Finished finished;
  std::map<std::string_view, std::uint64_t> kept, unsettled;
  std::uint64_t most = 0;
  for (const auto& [id, replica] : replicas_) {
    if (replica.volume != volume) continue;
    unsettled[id.topic] += replica.bytes - std::min(replica.bytes, replica.finished_bytes);
    if (unsettled[id.topic] > finished.backlog) {
      finished.backlog = unsettled[id.topic];
      finished.backlog_in = id.topic;
    }
    if (replica.frees && replica.held.bytes > finished.obstacle.bytes) {
      finished.obstacle = replica.held;
      finished.held_in = id;
    }
    (replica.frees ? finished.held : finished.kept) += replica.finished_bytes;
    if (replica.frees || (kept[id.topic] += replica.finished_bytes) <= most) continue;
    most = kept[id.topic];
    finished.topic = id.topic;
  }
  return finished;
}

Task<void> Relief::await_round(Deadline deadline) {
  urgent_ = true;
  wake_.notify_all();
  (void)co_await round_ended_.wait_until(
      deadline, [this, round = rounds_begun_ + 1] { return rounds_ended_ >= round; });
}

Task<Result<void>> Relief::make_room(std::string topic, Error refusal) {
  const auto has_freed = [this] { return env_.clock.mono() < freed_for_wal_at_ + kWalLag; };
  if (env_.clock.mono() >= hopeless_until_) {
    co_await await_round(Deadline::after(env_, Nanos::max()));
    if (!has_freed()) hopeless_until_ = env_.clock.mono() + kReliefTick;
  }
  if (has_freed()) co_return ok();
  const std::uint64_t finished = finished_.kept + finished_.held;
  const auto wal = std::ranges::find(volumes_, true, &Volume::has_wal);
  const std::uint64_t total = wal == volumes_.end() ? 0 : wal->space.total;
  const bool has_backlog = finished_.backlog > std::max(finished, total / 100);
  if (has_backlog) {
    refusal = refusal.with_text(
        cat(refusal.text(), why_backlog(finished_.backlog_in, finished_.backlog, topic)));
  }
  if (finished == 0) co_return refusal;
  if (finished < total / 1000) {
    co_return refusal.with_text(
        cat(refusal.text(), has_backlog ? "" : "; unfinished messages or other files fill it"));
  }
  if (finished_.kept >= finished_.held) {
    // A producer may have no right to know of other topics.
    const bool own = finished_.topic == topic;
    co_return refusal.with_text(
        cat(refusal.text(), "; acked messages that are kept for replay take ",
            format_bytes(finished_.kept), " of it: free them with `narad topic edit ",
            own ? topic : "TOPIC", " --keep-acked 1h`",
            own ? "" : " for the topics that `narad cluster doctor` names"));
  }
  co_return refusal.with_text(cat(refusal.text(), "; acked messages take ",
                                  format_bytes(finished_.held), " of it",
                                  why_held(finished_.obstacle, finished_.held_in, topic)));
}

// ---- size limits -------------------------------------------------------------------------------

Task<void> Relief::watch_limits() {
  for (;;) {
    std::map<std::string, std::vector<PartitionId>> owned;
    const metastore::ViewPtr view = uses_.metastore.view();
    limited_.for_each(*view, [&](const metastore::TopicRow& topic, PartitionId p, const auto&) {
      owned[topic.topic.name].push_back(p);
    });
    for (auto& [topic, partitions] : owned)
      co_await enforce_limit(view->topics.get(topic), std::move(partitions));
    co_await (owned.empty() ? uses_.metastore.changed().wait() : sleep_for(env_, kReliefTick));
  }
}

// Each owner frees its share of the excess.
Task<void> Relief::enforce_limit(metastore::TopicRowPtr topic, std::vector<PartitionId> owned) {
  const std::string& name = topic->topic.name;
  std::vector<metastore::TopicRowPtr> topics{topic};
  const messages::BacklogSummary summary = co_await uses_.backlogs.summarize(std::move(topics));
  const messages::TopicBacklog& total = summary.topics.front();
  const auto limit = static_cast<std::uint64_t>(topic->topic.max_size_bytes);
  if (total.size_bytes <= limit || total.finished_bytes == 0) co_return;
  const metastore::ViewPtr view = uses_.metastore.view();
  const Terms terms = terms_of(topic->topic, uses_.clock, uses_.gain_min_if_short());
  const bool is_full = total.size_bytes >= limit + total.freeable_bytes;
  std::vector<Offer> offers;
  for (const PartitionId p : owned) {
    const TopicPartition id{name, p};
    Result<Survey> found = co_await survey(env_, uses_.partitions, view, id, std::nullopt);
    if (!found) continue;
    LogFacts& log = found.value().log;
    // A local segment takes all earlier objects with it, which are no part of the excess. That is
    // worth it only if producers are refused, and it can end that.
    const RemoteLog& remote = view->assignment(name, p)->remote;
    const bool has_objects = remote.active() && remote.start < log.oldest();
    if (has_objects && !(is_full && may_gain_by_carry(log))) continue;
    log.measures = freer_.measures(id);
    add_offers(log, with_ages(terms, topic->topic, freer_.ages(id), env_.clock.boot()), p.value(),
               offers);
  }
  std::uint64_t own = 0;
  for (const Offer& offer : offers) own += offer.bytes;
  const double share = static_cast<double>(own) / static_cast<double>(total.finished_bytes);
  const auto bytes = static_cast<std::uint64_t>(std::min(share, 1.0) *
                                                static_cast<double>(total.size_bytes - limit));
  std::vector<wire::FreeRequest> requests;
  for (const Offer& offer : choose_offers(std::move(offers), bytes + 1)) {
    const TopicPartition id{name, PartitionId(static_cast<std::uint32_t>(offer.replica))};
    requests.push_back({id, topic->topic.incarnation, Offset(UINT64_MAX), offer.end});
  }
  co_await freer_.free_now(std::move(requests));
}

}  // namespace narad::freeing
