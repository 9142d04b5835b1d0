#include "internal/replication/mirror/mirror_service.h"

#include <algorithm>
#include <utility>

#include "internal/cluster/metastore/rules/wal_copies.h"
#include "internal/core/model/restart_window.h"
#include "internal/core/wire/broker_messages.h"
#include "internal/core/wire/status.h"
#include "internal/replication/mirror/format.h"
#include "internal/replication/mirror/mirror_calls.h"
#include "pkg/base/text.h"

namespace narad::mirror {
namespace {

constexpr Nanos kClaimInterval = std::chrono::milliseconds(250);
constexpr Nanos kLastClaimsInterval = std::chrono::milliseconds(10);
constexpr Nanos kClaimDeadline = std::chrono::seconds(1);
constexpr Nanos kListRetry = std::chrono::seconds(10);
// A file that still takes writes is removed only after this long without one, because the first
// write to a new file costs more syncs.
constexpr Nanos kIdleAfter = std::chrono::seconds(1);
constexpr std::uint64_t kTakeoverBytesMax = 16u << 20;  // of messages in memory

http::Response refusal_of(const Error& error) {
  return http::json_response(wire::status_of(error.code()), wire::encode_error(error));
}

Task<http::Response> serve_claim(const ingress::Ingress* wal, std::string body) {
  const Result<OriginId> origin = decode_question(body);
  if (!origin) co_return refusal_of(origin.error());
  http::Response response;
  response.body = encode_claim(wal->claim(origin.value()));
  response.content_type = "application/octet-stream";
  co_return response;
}

Sequence highest_in(const Store::Stream& stream) {
  Sequence highest{0};
  for (const StoredFilePtr& file : stream.files) {
    if (file->contents) highest = std::max(highest, file->contents->highest());
  }
  return highest;
}

}  // namespace

Service::Service(Env& env, std::string node_id, StoreOptions options, Uses uses)
    : env_(env),
      uses_(uses),
      sender_(env, std::move(node_id), uses.metastore, uses.caller, uses.registry),
      store_(env, std::move(options),
             [this](Store::Stream& stream) {
               tasks_.spawn("mirror: watch", watch_stream(stream, !store_.is_open()));
             }),
      tasks_(env) {
  uses_.registry.counter("narad_mirror_refused_total");
  uses_.registry.counter("narad_mirror_dispatched_total");
}

void Service::add_routes(peer::Server& server, const ingress::Ingress& wal,
                         std::function<Result<void>()> admit) {
  admit_ = std::move(admit);
  server.route(rpc::kWrite, [this](peer::Sender from, http::Request request) {
    return serve_write(std::move(from.node_id), std::move(request.body));
  });
  server.route(rpc::kRoom,
               [this](const peer::Sender&, const http::Request&) { return serve_room(); });
  server.route(rpc::kClaim, [&wal](const peer::Sender&, http::Request request) {
    return serve_claim(&wal, std::move(request.body));
  });
}

dispatch::CommitTarget& Service::start(const ingress::Ingress& wal, dispatch::CommitTarget& target,
                                       dispatch::Options dispatch) {
  wal_ = &wal;
  target_ = &target;
  dispatch_ = dispatch;
  dispatch_.plan.loaded_bytes_max = std::min(dispatch_.plan.loaded_bytes_max, kTakeoverBytesMax);
  tasks_.spawn("mirror: open", open_store());
  const auto keep_mark = [this, &wal](const TopicPartition& to, CommitBatch& batch) {
    const bool is_mirrored =
        mirrors_needed(*uses_.metastore.view(), to.topic, batch.incarnation) > 0;
    if (is_mirrored) dispatched_at_ = env_.clock.mono();
    batch.keeps_mark = is_mirrored && !wal.has_begun(batch.origin);
    if (batch.keeps_mark) repeats_until_ = env_.clock.mono() + ClaimWatch::kUnclaimedMax;
  };
  own_target_ = std::make_unique<EditingTarget>(target, keep_mark);
  return *own_target_;
}

Task<void> Service::leave(Deadline deadline) {
  is_leaving_ = true;
  began_leaving_.notify_all();
  const auto is_left = [](const auto& item) { return item.second.is_left; };
  while (!std::ranges::all_of(watches_, is_left) && !deadline.passed(env_))
    co_await sleep_for(env_, kLastClaimsInterval);
}

// A mirror that misses the claim dispatches the records again, and may reroute them.
Task<void> Service::await_last_claims() {
  if (dispatched_at_ > env_.clock.mono() - ClaimWatch::kUnclaimedMax)
    co_await sleep_for(env_, kClaimInterval * 3 / 2);
}

Result<void> Service::may_write() const {
  if (is_leaving_) return Error(Errc::unavailable, "this node is stopping");
  return admit_();
}

Task<void> Service::stop() {
  co_await tasks_.stop();
  for (auto& [origin, watch] : watches_) {
    if (watch.takeover) co_await watch.takeover->stop();
  }
  co_await store_.stop();
  co_await sender_.stop();
}

Task<http::Response> Service::serve_write(std::string source, std::string body) {
  // Nothing suspends between this check and the moment from which records() counts the write.
  Result<void> written = may_write();
  if (written) written = co_await store_.write(std::move(source), std::move(body));
  if (!written) {
    uses_.registry.counter("narad_mirror_refused_total").add();
    co_return refusal_of(written.error());
  }
  http::Response response;
  response.status = 204;
  co_return response;
}

Task<http::Response> Service::serve_room() {
  if (const Result<void> admitted = may_write(); !admitted) co_return refusal_of(admitted.error());
  const Result<std::uint64_t> room = co_await store_.room();
  co_return room ? http::json_response(200, cat(room.value())) : refusal_of(room.error());
}

Task<void> Service::open_store() {
  for (bool logged = false;; logged = true) {
    const Result<void> opened = co_await store_.open();
    if (opened) break;
    if (!logged) {
      // Operator: Meanwhile this node cannot act as a mirror, cannot dispatch what it has mirrored,
      // and cannot be decommissioned. Check the disk of `mirror/`.
      NARAD_LOG_ERROR(env_.log, "cannot list the mirrored records; trying again",
                      {"error", opened.error()});
    }
    co_await sleep_for(env_, kListRetry);
  }
  publish();
}

void Service::publish() {
  uses_.registry.gauge("narad_mirror_bytes").set(static_cast<double>(store_.bytes()));
  uses_.registry.gauge("narad_mirror_records").set(static_cast<double>(store_.records()));
}

void Service::note(Watch& watch, const StoredFile& file, const Result<void>& result) {
  if (result || !watch.trouble.empty()) return;
  watch.trouble = result.error().text();
  // Operator: An unreadable file's records cannot be dispatched. Check the disk. If `error` names a
  // format version, start the newer release.
  NARAD_LOG_WARN(env_.log, "cannot read, compact or remove a mirror file; trying again",
                 {"file", file.path}, {"error", result.error()});
}

bool Service::may_repeat() const {
  return !store_.is_open() || env_.clock.mono() < repeats_until_ ||
         std::ranges::any_of(
             watches_,
             [](const auto& item) {
               return item.second.unclaimed || item.second.takeover != nullptr;
             });
}

Task<Result<std::uint64_t>> Service::await_dispatched(wire::WalWaitCall call) {
  if (!store_.is_open()) co_return Error(Errc::unavailable, "its mirror is not open");
  // A file goes on taking records, which must not prolong the wait.
  std::vector<Awaited> left;
  for (const auto& [origin, stream] : store_.streams()) {
    for (const StoredFilePtr& file : stream.files) {
      left.push_back({origin, file, std::nullopt});
      if (file->contents) left.back().records = file->contents->only(call.topic, call.incarnation);
    }
  }
  const Deadline until = Deadline::after(env_, std::chrono::milliseconds(call.wait_ms));
  (void)co_await round_ended_.wait_until(until, [&] {
    std::erase_if(left, [&](const Awaited& awaited) { return is_done(awaited, call); });
    return left.empty();
  });
  for (const std::string& source : damage_.sources()) {
    if (!uses_.metastore.view()->tombstones.contains(source))
      co_return Error(Errc::unavailable, "it has found a damaged mirror file");
  }
  co_return std::uint64_t{left.size()};
}

bool Service::is_done(const Awaited& awaited, const wire::WalWaitCall& call) const {
  // A file is removed only once all its records are dispatched.
  const auto stream = store_.streams().find(awaited.origin);
  if (stream == store_.streams().end() ||
      std::ranges::count(stream->second.files, awaited.file) == 0)
    return true;
  const auto watch = watches_.find(awaited.origin);
  const std::optional<Contents>& now = awaited.file->contents;
  if (watch == watches_.end() || !now || awaited.file->is_damaged) return false;
  const auto is_reported = [&](const Contents& records) {
    return records.judge(*watch->second.report) == Contents::Verdict::drop;
  };
  return awaited.records ? is_reported(*awaited.records)
                         : is_reported(now->only(call.topic, call.incarnation));
}

RaftIndex Service::outlived() {
  if (wal_ == nullptr || !wal_->is_open() || !store_.is_open()) return RaftIndex(0);
  return outliving_.outlived(
      metastore::latest_to_outlive(*uses_.metastore.view()),
      {wal_->checkpoint(), wal_->written_end(), store_.first_number(), store_.last_number()});
}

// After a stop of all nodes, a silent source may be about to start, and to dispatch its records.
bool Service::may_be_starting(const std::string& source) {
  if (source.empty()) return false;
  const Nanos now = env_.clock.mono();
  if (!caught_up_at_ && uses_.metastore.caught_up()) caught_up_at_ = now;
  return !caught_up_at_ || (now < *caught_up_at_ + kRestartWindow &&
                            uses_.metastore.view()->members.contains(source));
}

Task<void> Service::watch_stream(Store::Stream& stream, bool is_inherited) {
  const OriginId origin = stream.origin;
  Watch& watch = watches_.try_emplace(origin, env_.clock.mono()).first->second;
  watch.awaits_source = is_inherited;
  do {
    (void)co_await began_leaving_.wait_for(is_leaving_ ? kLastClaimsInterval : kClaimInterval);
    const bool was_leaving = is_leaving_;
    const std::vector<StoredFilePtr> files = stream.files;
    for (const StoredFilePtr& file : files) {
      if (!file->contents) note(watch, *file, co_await store_.index(stream, file));
    }
    ingress::Claim answer = co_await ask_source(stream, watch);
    watch.awaits_source = watch.awaits_source && may_be_starting(stream.source);
    if (watch.awaits_source) watch.claims = ClaimWatch(env_.clock.mono());
    const bool abandoned = watch.claims.abandoned(answer, highest_in(stream), env_.clock.mono());
    watch.unclaimed = answer.end == Sequence(0);
    if (!watch.unclaimed) watch.report = std::make_shared<const ingress::Claim>(std::move(answer));
    if (watch.takeover) co_await follow_takeover(stream, watch, abandoned);
    if (!watch.takeover) co_await drop_reported(stream, watch);
    if (!watch.takeover && abandoned) begin_takeover(stream, watch);
    if (!watch.unclaimed) damage_.on_claim(stream.source, *watch.report);
    watch.is_left = was_leaving && watch.unclaimed;
    publish();
    round_ended_.notify_all();
  } while (watch.takeover || !store_.forget(stream));
  watches_.erase(origin);
}

Task<ingress::Claim> Service::ask_source(const Store::Stream& stream, Watch& watch) {
  if (stream.source.empty()) co_return ingress::Claim{};
  peer::Call call = rpc::kClaim.call(encode_question(stream.origin));
  call.on_progress = [] {};
  // On the control lane, no records are ahead of the question. That lane may be full, though.
  Result<http::Response> answer =
      co_await uses_.caller.call(stream.source, rpc::kClaim.lane, call, kClaimDeadline);
  if (answer ? answer.value().status != 200 : answer.error().code() == Errc::unavailable)
    answer =
        co_await uses_.caller.call(stream.source, *rpc::kClaim.other_lane, call, kClaimDeadline);
  const bool is_excluded = !answer && answer.error().has(peer::kExcluded);
  if (is_excluded) watch.claims.give_up();
  if (is_excluded || (answer && answer.value().status == 200)) watch.awaits_source = false;
  if (!answer || answer.value().status != 200) co_return ingress::Claim{};
  Result<ingress::Claim> claim = decode_claim(answer.value().body);
  if (!claim) co_return ingress::Claim{};
  co_return std::move(claim).value();
}

Task<void> Service::drop_reported(Store::Stream& stream, Watch& watch) {
  const std::vector<StoredFilePtr> files = stream.files;
  bool compacted = false;  // one file a round, so that the next claim is not delayed
  for (const StoredFilePtr& file : files) {
    if (!file->contents || file->writing) continue;
    if (!is_leaving_ && !file->sealed && env_.clock.mono() - file->written_at < kIdleAfter)
      continue;
    const Contents::Verdict verdict = file->contents->judge(*watch.report);
    if (verdict == Contents::Verdict::drop && file->seal()) {
      if (file->is_damaged) damage_.on_damage(stream.source);
      // Proof: the source has reported each record that this node confirmed as dispatched.
      note(watch, *file, co_await store_.remove(stream, file));
    } else if (verdict == Contents::Verdict::compact && !compacted && file->seal()) {
      compacted = true;
      note(watch, *file, co_await store_.compact(stream, file, watch.report));
    }
  }
}

void Service::begin_takeover(Store::Stream& stream, Watch& watch) {
  std::vector<StoredFilePtr> files;
  for (const StoredFilePtr& file : stream.files) {
    if (file->seal() && file->contents->records() != 0) files.push_back(file);
  }
  if (files.empty()) return;
  NARAD_LOG_INFO(env_.log, "dispatching mirrored records that their node no longer claims",
                 {"source", stream.source}, {"origin", to_hex16(stream.origin.value())},
                 {"files", files.size()});
  watch.takeover = std::make_unique<Takeover>(env_, stream.origin, std::move(files), watch.report,
                                              *target_, dispatch_);
}

Task<void> Service::follow_takeover(Store::Stream& stream, Watch& watch, bool abandoned) {
  Takeover& takeover = *watch.takeover;
  if (!abandoned) co_await takeover.stop();
  const std::vector<StoredFilePtr> finished = takeover.take_finished();
  uses_.registry.counter("narad_mirror_dispatched_total")
      .add(static_cast<double>(takeover.take_sent()));
  for (const StoredFilePtr& file : finished) {
    if (file->is_damaged) damage_.on_damage(stream.source);
    // Proof: this node has dispatched each record that the source had not. Without contents, the
    // file is not dispatched again if its removal fails.
    file->contents.emplace();
    note(watch, *file, co_await store_.remove(stream, file));
  }
  if (abandoned && !takeover.finished()) co_return;
  co_await takeover.stop();
  watch.takeover.reset();
}

}  // namespace narad::mirror
