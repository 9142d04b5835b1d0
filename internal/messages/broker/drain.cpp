#include "internal/messages/broker/drain.h"

#include <utility>

#include "internal/storage/datadir/names.h"
#include "pkg/async/timeout.h"
#include "pkg/base/assert.h"
#include "pkg/base/text.h"
#include "pkg/env/fs.h"

namespace narad::broker {
namespace {

constexpr Nanos kPollInterval = std::chrono::seconds(1);
constexpr std::string_view kFilePrefix = "drain ";
constexpr std::uint64_t kFileBytesMax = 4096;

// Parses "drain 17\n". Returns 0 for anything else.
RaftIndex parse(std::string_view text) {
  if (!text.starts_with(kFilePrefix) || !text.ends_with('\n')) return RaftIndex(0);
  text.remove_prefix(kFilePrefix.size());
  text.remove_suffix(1);
  return RaftIndex(parse_number<std::uint64_t>(text).value_or(0));
}

}  // namespace

Drain::Drain(Env& env, std::string node_id, metastore::Proposer& metastore, std::string data_dir,
             Backlog backlog)
    : env_(env),
      node_id_(std::move(node_id)),
      metastore_(metastore),
      path_(join_path(data_dir, datadir::kDrainingName)),
      backlog_(std::move(backlog)),
      tasks_(env) {}

Task<void> Drain::start() {
  // Returns the file's text, or nullopt if it is absent. A read error counts as a present file.
  auto job = [&fs = env_.fs, path = path_]() -> Result<std::optional<std::string>> {
    NARAD_TRY(bool there, exists(fs, path));
    if (!there) return std::optional<std::string>();
    NARAD_TRY(Bytes bytes, read_file(fs, path, kFileBytesMax));
    return std::optional<std::string>(std::string(as_chars(bytes)));
  };
  auto read = co_await blocking(env_, "drain file", std::move(job));
  const bool found = !read || read.value().has_value();
  if (found) {
    refusing_ = durable_ = file_ = true;
    drain_id_ = read ? parse(*read.value()) : RaftIndex(0);
    NARAD_LOG_INFO(env_.log,
                   "this node was being decommissioned when it stopped: it takes no messages from "
                   "clients unless the decommission is cancelled",
                   {"drain", drain_id_}, {"file", path_},
                   {"error", read ? std::string() : std::string(read.error().text())});
  }
  earlier_hold_ = hold();
  tasks_.spawn("drain", follow());
}

RaftIndex Drain::hold() const {
  const metastore::ViewPtr view = metastore_.view();
  if (view->versions.members != members_seen_) {
    members_seen_ = view->versions.members;
    const metastore::Member* member = view->members.find(node_id_);
    hold_id_ = member == nullptr ? RaftIndex(0) : member->hold_id;
  }
  return hold_id_ == earlier_hold_ ? RaftIndex(0) : hold_id_;
}

std::string Drain::why_leaving() const {
  if (refusing_) {
    return cat("node ", node_id_,
               " is being decommissioned and takes no messages any more: produce to another node");
  }
  if (hold().value() == 0) return {};
  return cat("node ", node_id_,
             " is about to be stopped and takes no messages now: produce to another node");
}

Result<Drain::Admitted> Drain::admit() {
  std::string why = why_leaving();
  if (why.empty() || !proxies_know()) return Admitted(this);
  return Error(Errc::unavailable, std::move(why));
}

std::string Drain::answer_proxy() {
  std::string why = why_leaving();
  if (why.empty()) promised_until_ = env_.clock.mono() + kProxyGrace;
  return why;
}

Task<void> Drain::wait_for_proxies() {
  if (!proxies_know()) co_await sleep_for(env_, promised_until_ - env_.clock.mono());
}

wire::DrainStatus Drain::status() const {
  NARAD_ASSERT(!durable_ || (refusing_ && file_), "the leader removes the node on this report");
  wire::DrainStatus s;
  if (refusing_) s.drain_id = drain_id_;
  s.refuses_produce = refusing_ && durable_ && proxies_know();
  s.unanswered = unanswered_;
  const std::optional<std::uint64_t> left = backlog_();
  s.wal_open = left.has_value();
  s.wal_records = left.value_or(0);
  if (proxies_know()) s.hold_id = hold();
  return s;
}

Task<void> Drain::follow() {
  for (;;) {
    co_await follow_once();
    (void)co_await metastore_.changed().wait_for(kPollInterval);
  }
}

Task<void> Drain::follow_once() {
  const metastore::ViewPtr view = metastore_.view();
  const metastore::Member* member = view->members.find(node_id_);
  if (member != nullptr && member->draining) {
    const RaftIndex drain = member->drain_id;
    if (!refusing_) {
      NARAD_LOG_INFO(
          env_.log, "this node is being decommissioned: it takes no messages from clients any more",
          {"drain", drain});
    }
    if (refusing_ && drain_id_ == drain && durable_) co_return;
    refusing_ = true;
    if (drain_id_ != drain) durable_ = false;
    drain_id_ = drain;
    co_await remember(drain);
    co_return;
  }
  if (member == nullptr) co_return;  // not a member yet, or no longer: change nothing
  // A state that is older than the drain says nothing about its end.
  const bool newer = drain_id_.value() > 0 ? view->applied >= drain_id_ : metastore_.caught_up();
  if (refusing_ && newer) {
    refusing_ = durable_ = false;
    drain_id_ = RaftIndex(0);
    NARAD_LOG_INFO(env_.log,
                   "the decommission of this node was cancelled: it takes messages again");
  }
  if (!refusing_ && file_) co_await forget();
}

Task<void> Drain::remember(RaftIndex drain_id) {
  NARAD_ASSERT(refusing_ && drain_id == drain_id_);
  file_ = true;
  auto job = [&fs = env_.fs, path = path_, text = cat(kFilePrefix, drain_id, "\n")] {
    return replace_file(fs, path, as_bytes(text));
  };
  auto written = co_await blocking(env_, "drain file", std::move(job));
  if (written && refusing_ && drain_id_ == drain_id) durable_ = true;
  const std::string trouble = written ? std::string() : std::string(written.error().text());
  if (!trouble.empty() && trouble != trouble_) {
    // Operator: Check the disk.
    NARAD_LOG_WARN(env_.log,
                   "cannot write the draining file; the decommission of this node is blocked until "
                   "the write succeeds",
                   {"file", path_}, {"error", trouble});
  }
  trouble_ = trouble;
}

// Proof: the applied state shows that the drain in the file has ended, so no leader relies on it.
Task<void> Drain::forget() {
  NARAD_ASSERT(!refusing_, "a drain needs its file");
  auto job = [&fs = env_.fs, path = path_]() -> Result<void> {
    NARAD_TRY(bool there, exists(fs, path));
    if (!there) return ok();
    NARAD_TRY(fs.remove(path));
    return fs.sync_dir(parent_path(path));
  };
  auto removed = co_await blocking(env_, "drain file", std::move(job));
  if (removed) file_ = refusing_;
}

}  // namespace narad::broker
