#pragma once
// Service is one node's part in the mirroring of ingress WALs. As a source, it copies its records
// and answers requests for claims. As a mirror, it stores the records of other nodes until their
// source reports them dispatched, and dispatches those that nobody claims. Owned by the node; runs
// on its loop. See docs/internals/wal-mirrors.md.
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "internal/cluster/peer/server.h"
#include "internal/core/wire/queue_messages.h"
#include "internal/messages/ingress/ingress.h"
#include "internal/replication/mirror/sender.h"
#include "internal/replication/mirror/takeover.h"

namespace narad::mirror {

class Service {
 public:
  // These must outlive the service.
  struct Uses {
    metastore::Proposer& metastore;
    peer::Caller& caller;
    metrics::Registry& registry;
  };
  Service(Env& env, std::string node_id, StoreOptions options, Uses uses);

  ingress::Mirrors& sender() { return sender_; }
  // `admit` returns an error while this node must take no writes as a mirror.
  void add_routes(peer::Server& server, const ingress::Ingress& wal,
                  std::function<Result<void>()> admit);
  // Opens the store. Returns the target for the dispatcher of `wal`, which differs from `target` in
  // that mirrored records of an earlier process do not raise their origin's mark.
  dispatch::CommitTarget& start(const ingress::Ingress& wal, dispatch::CommitTarget& target,
                                dispatch::Options dispatch);
  // Takes no more writes, and waits until the running sources have dispatched what it holds.
  Task<void> leave(Deadline deadline);
  // Call once the WAL is dispatched. Gives this node's mirrors the time to learn that.
  Task<void> await_last_claims();
  Task<void> stop();

  // Returns 0 only if this node mirrors nothing.
  std::uint64_t records() const { return store_.records(); }
  // Whether it holds records that their source does not vouch for, and so may dispatch them, or has
  // just dispatched such records of its own.
  bool may_repeat() const;
  // Waits until the topic's records that it holds now are dispatched, by their sources or by this
  // node. Returns the number of files that may still have others. Fails if the store is not open,
  // or has lost a record to damage.
  Task<Result<std::uint64_t>> await_dispatched(wire::WalWaitCall call);
  // Returns the value for Member::outlived. Call it regularly, after start().
  RaftIndex outlived();

 private:
  // What the service knows about one stream of the store.
  struct Watch {
    explicit Watch(Nanos now) : claims(now) {}
    ClaimWatch claims;
    // The last claim that vouched for anything. What it reports as dispatched stays so.
    std::shared_ptr<const ingress::Claim> report = std::make_shared<const ingress::Claim>();
    bool unclaimed = false;      // the last question got no claim
    bool awaits_source = false;  // the stream is from an earlier process, and its source is silent
    bool is_left = false;        // it has had no claim in a whole round since leave()
    std::unique_ptr<Takeover> takeover;
    std::string trouble;  // the last error that was logged
  };

  // A file that await_dispatched() waits for.
  struct Awaited {
    OriginId origin{0};
    StoredFilePtr file;
    std::optional<Contents> records;  // of the topic, at the call; unset if the file was not read
  };

  bool is_done(const Awaited& awaited, const wire::WalWaitCall& call) const;
  Result<void> may_write() const;
  Task<http::Response> serve_write(std::string source, std::string body);
  Task<http::Response> serve_room();
  Task<void> open_store();
  bool may_be_starting(const std::string& source);
  Task<void> watch_stream(Store::Stream& stream, bool is_inherited);
  Task<ingress::Claim> ask_source(const Store::Stream& stream, Watch& watch);
  Task<void> drop_reported(Store::Stream& stream, Watch& watch);
  void begin_takeover(Store::Stream& stream, Watch& watch);
  Task<void> follow_takeover(Store::Stream& stream, Watch& watch, bool abandoned);
  void note(Watch& watch, const StoredFile& file, const Result<void>& result);
  void publish();

  Env& env_;
  const Uses uses_;
  Sender sender_;
  Store store_;
  std::function<Result<void>()> admit_;
  dispatch::CommitTarget* target_ = nullptr;
  dispatch::Options dispatch_;
  std::unique_ptr<EditingTarget> own_target_;
  std::map<OriginId, Watch> watches_;
  const ingress::Ingress* wal_ = nullptr;  // from start() on
  Outliving outliving_;
  DamageWatch damage_;
  Nanos repeats_until_ = Nanos::min();  // its mirrors may not have noticed this node's restart
  Nanos dispatched_at_ = Nanos::min();  // a mirrored record of this node's WAL
  std::optional<Nanos> caught_up_at_;   // when may_be_starting() first saw current metadata
  bool is_leaving_ = false;
  Event began_leaving_{env_};
  Event round_ended_{env_};  // of watch_stream()
  TaskGroup tasks_;
};

}  // namespace narad::mirror
