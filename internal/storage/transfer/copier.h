#pragma once
// Copier copies a partition's log from its owner into a staging directory, while the owner keeps
// writing to it. Call open() once, and then repeat a pass for as long as the copy should follow:
//
//   NARAD_CO_TRY(Listing listing, co_await copier.list());
//   NARAD_CO_TRY(co_await copier.accept(std::move(listing)));
//   NARAD_CO_TRY(const std::uint64_t copied, co_await copier.fetch_missing());
//
// The caller decides when to run a pass and what to do after an error, and steers a running pass
// through CopyControl. A Copier runs on the node's loop. Its calls must not overlap, and may be
// cancelled at any point. staging.h says what survives a crash.
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "internal/storage/transfer/copy_pacer.h"
#include "internal/storage/transfer/latency_pacer.h"
#include "internal/storage/transfer/read_calls.h"
#include "internal/storage/transfer/staging.h"
#include "internal/storage/transfer/throttle.h"
#include "pkg/async/task_group.h"
#include "pkg/async/timeout.h"

namespace narad::transfer {

// Returns the bytes that copies leave free on a disk: 5% of it, but at most 256 MiB.
std::uint64_t spare_of(const DiskSpace& space);

struct CopyOptions {
  std::uint64_t chunk_bytes;  // per request
  std::size_t chunks_in_flight;
  std::uint64_t sync_every_bytes;      // a quarter of this while clients write to this node
  std::uint64_t piece_bytes_yielding;  // fetched and written at once under Pace::gentle
  Nanos poll;  // how often a pass that waits for a chunk calls CopyControl::interrupted()
};

// State shared by all copiers of a node. Outlives them.
struct CopyContext {
  Env& env;
  ReadCalls& calls;
  CopyOptions options;
  // Held while a copier syncs data. Files reach the disk one at a time, so a commit on this node
  // never waits behind more than one piece.
  Mutex syncing{env};
  CopyPacer pacer{};
  CommitLatency* latency = nullptr;  // if set, learns when copies use the disk
};

// How a copy gives way to client traffic. Its throttles apply in any case.
enum class Pace : std::uint8_t {
  full,
  by_latency,  // backs off while commits are slow (latency_pacer.h)
  gentle,      // yields to every client write (copy_pacer.h)
};

// The caller's decisions, which a Copier asks for repeatedly during a call. By default a copy runs
// at full speed and is not interrupted.
class CopyControl {
 public:
  virtual ~CopyControl() = default;
  // Returns when the responses to list() and to digest comparisons are no longer wanted.
  virtual Task<void> abandoned() = 0;
  // If true, the running call returns `cancelled` after its current piece of work.
  virtual bool interrupted() const { return false; }
  // Whether the log has stopped growing and clients are waiting for the copy. An urgent pass
  // compares every block with the source. It waits for no throttle, and leaves syncing the active
  // segment and staging.json to the caller.
  virtual bool urgent() const { return false; }
  virtual Pace pace() const { return Pace::full; }
  virtual void on_written(std::uint64_t bytes) {}
  // Called after other slow work, such as a sync or the check of a segment.
  virtual void on_progress() {}
};

// Figures of the Staging that may be read at any time, even while a job uses it on another thread.
struct CopyFigures {
  std::uint64_t staged = 0, listed = 0;  // bytes
  std::uint64_t write_rate = 0;          // at the source, in bytes per second
  Offset highest_hwm{0};

  std::uint64_t missing() const { return listed > staged ? listed - staged : 0; }
};

class Copier {
 public:
  // `shared` are the rate limits that this copy shares with others, in the order in which it waits
  // for them. Background work runs in `tasks`, which must be stopped before this object is
  // destroyed. The references must outlive this object.
  Copier(CopyContext& context, CopyControl& control, TaskGroup& tasks, StagingOwner owner,
         std::vector<Throttle*> shared = {});

  // ---- The staging directory

  // Resumes or creates the directory. Returns `conflict` if it holds the copy of another owner.
  // Every call below REQUIRES that it has succeeded.
  Task<Result<void>> open(std::string directory);
  void close() { staging_.reset(); }
  bool is_open() const { return staging_ != nullptr; }
  // REQUIRES: no job is running.
  const Staging& staging() const { return *staging_; }
  // Runs `work` on the Staging as a blocking job.
  template <class F>
  auto job(const char* name, F work) -> Task<std::invoke_result_t<F&, Staging&>>;
  // Computes the digests of the files that open() found.
  Task<Result<void>> read_back();
  // Compares the unchecked bytes of the files with the bytes as received; Staging::mismatch() has
  // the outcome. With `modified_too`, files modified since their check are read again.
  Task<Result<void>> check_files(bool modified_too);
  Task<Result<void>> sync();

  // ---- A pass

  Task<Result<Listing>> list();
  // Makes `listing` the target of the copy. If the source has reopened its log, first checks that
  // it still has the staged history, which takes time in proportion to the log's size. REQUIRES:
  // the listing is of the owner's incarnation.
  Task<Result<void>> accept(Listing listing);
  // Fetches the listed bytes that are not staged, compares them with the source's digests and syncs
  // them. Returns how many it fetched. It stops early at a short chunk or a Staging::mismatch().
  Task<Result<std::uint64_t>> fetch_missing();
  // Persists the high watermark of a listing without accepting it.
  Task<Result<void>> record_hwm(Listing listing);

  // Why a pass failed, where the error's code is ambiguous. The take_ functions clear the value.
  // A divergence describes how the source's history differs from the staged one.
  bool diverged() const { return !divergence_.empty(); }
  std::string take_divergence() { return std::exchange(divergence_, {}); }
  // Overtaken: retention at the source deleted a listed segment.
  bool take_overtaken() { return std::exchange(overtaken_, false); }

  const CopyFigures& figures() const { return figures_; }
  void update_figures();  // REQUIRES: no job is running

  // ---- Speed

  Throttle& throttle() { return own_; }  // limits this copy alone
  const Throttle& throttle() const { return own_; }
  void on_sample(const LatencyPacer::Sample& sample) { latency_pacer_.on_sample(sample); }
  // Returns the node whose slow commits hold the copy below full speed, if any.
  LatencyPacer::Side slowed_by() const;

  // Returns the call's result, or `cancelled` as soon as CopyControl::abandoned() returns.
  template <class T>
  Task<Result<T>> unless_abandoned(Task<Result<T>> call);

 private:
  struct Chunk;
  struct Fetch;
  struct Sync;

  // Returns a later listing of the same opening if the source still has the staged history.
  Task<Result<Listing>> confirm_history(Listing listing);
  Task<Result<std::uint64_t>> copy_ranges(std::shared_ptr<Fetch> fetch);
  Task<Result<void>> take_chunk(SegmentRange range, std::string bytes, bool urgent);
  Task<Result<void>> segment_landed(Offset base);
  Task<Result<void>> compare_with_source(Offset base);

  void start_fetching(std::shared_ptr<Fetch> fetch);
  bool must_stop(Fetch& fetch);
  Task<void> fetch_some(std::shared_ptr<Fetch> fetch);
  Task<Result<Chunk>> next_chunk(std::shared_ptr<Fetch> fetch);
  Error chunk_failed(Error answer);

  // Starts a background sync of a staged file; one runs at a time. `whole`: the segment is fully
  // written, and is also read back unless the pass is urgent.
  Task<Result<void>> begin_sync(Offset base, bool whole);
  Task<Result<void>> end_sync();
  static Task<void> sync_beside(Copier* self, std::shared_ptr<Sync> sync);

  // Whether the copy rests between pieces, because the pace is gentle and clients write here.
  bool yields_to_clients();
  bool backs_off() const { return slowed_by() != LatencyPacer::Side::none; }
  std::uint64_t piece_bytes();  // bytes per write-back or sync
  std::uint64_t chunk_bytes();  // bytes per request to the source

  Nanos now() const { return env_.clock.mono(); }
  MoveRef ref() const { return {owner_.partition, owner_.incarnation, owner_.move_id}; }

  CopyContext& context_;
  Env& env_;
  CopyControl& control_;
  TaskGroup& tasks_;
  const StagingOwner owner_;
  const std::vector<Throttle*> shared_;
  Throttle own_{env_, 0};
  LatencyPacer latency_pacer_;
  Throttle paced_{env_, 0};  // enforces the rate of latency_pacer_
  std::shared_ptr<Staging> staging_;
  CopyFigures figures_;
  std::string divergence_;
  bool overtaken_ = false;
  std::optional<std::uint64_t> other_history_;  // the last opening with a different history
  std::shared_ptr<Sync> sync_;  // running, or ended and not yet collected by end_sync()
  std::uint64_t unsynced_ = 0;  // bytes written since the last sync began
};

template <class F>
auto Copier::job(const char* name, F work) -> Task<std::invoke_result_t<F&, Staging&>> {
  auto whole = [staging = staging_, work = std::move(work)]() mutable { return work(*staging); };
  co_return co_await blocking(env_, name, std::move(whole));
}

template <class T>
Task<Result<T>> Copier::unless_abandoned(Task<Result<T>> call) {
  Task<void> end = control_.abandoned();
  auto answer = co_await result_before(std::move(call), std::move(end));
  if (!answer) co_return Error(Errc::cancelled, "the move is over");
  co_return std::move(*answer);
}

}  // namespace narad::transfer
