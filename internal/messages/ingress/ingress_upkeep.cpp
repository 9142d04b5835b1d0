// The part of Ingress that opens the WAL, stores checkpoints, compacts, and reads records back.
#include "internal/messages/ingress/ingress_impl.h"
#include "pkg/async/timeout.h"
#include "pkg/base/text.h"

namespace narad::ingress {
namespace {

constexpr Nanos kCompactionRetry = std::chrono::seconds(10);
// One job compacts about this many full segments. The dispatcher's disk reads wait for the job.
constexpr std::uint64_t kRunSegments = 4;

Result<Opened> open_files(FileSystem& fs, const WalOptions& options, OriginId origin) {
  NARAD_TRY(Inspection inspection, inspect_wal(fs, options.directory));
  std::optional<StopRecord> inherited;
  if (inspection.clean) inherited = load_stop_record(fs, options.directory, inspection.next);
  NARAD_TRY(recover_wal(fs, options, inspection));
  NARAD_TRY(auto writer, WalWriter::create(fs, options, origin, inspection.next));
  auto file =
      std::make_shared<CheckpointFile>(fs, options.directory, inspection.checkpoint_slot + 1);
  Bytes().swap(inspection.last);
  return Opened{std::move(inspection), std::move(writer), std::move(file),
                std::move(inherited).value_or(StopRecord())};
}

}  // namespace

OriginId random_origin(Env& env) {
  OriginId origin{0};
  while (origin.value() == 0) origin = OriginId(env.random.next());
  return origin;
}

bool is_refusal(const Error& error) {
  return error.os_errno() == 0 &&
         (error.code() == Errc::data_loss || error.code() == Errc::invalid_argument);
}

// ---- opening --------------------------------------------------------------------------------

Task<Result<void>> Ingress::Impl::open_wal() {
  const OriginId origin = random_origin(env);
  auto job = [fs = &env.fs, options = wal, origin]() { return open_files(*fs, options, origin); };
  Result<Opened> files = co_await blocking(env, "wal open", std::move(job));
  if (!files) co_return files.error();
  opened(std::move(files.value()));
  co_return ok();
}

void Ingress::Impl::opened(Opened files) {
  const Inspection& found = files.inspection;
  for (const std::string& remark : found.remarks) {
    // Operator: Normal after a crash.
    NARAD_LOG_WARN(env.log,
                   "ingress WAL: recovery found an anomaly that affects no acknowledged record",
                   {"what", remark});
  }
  if (found.cut) {
    // Operator: Normal after a crash. No accepted message is affected.
    NARAD_LOG_WARN(env.log, "ingress WAL: truncated writes whose sync never completed",
                   {"file", found.cut->path}, {"from_byte", found.cut->at},
                   {"bytes", found.cut->bytes}, {"first_sequence", found.cut->first_lost});
  }
  origins = found.origins;
  inherited = std::move(files.inherited);
  ended_origins = inherited.origins;
  sealed.assign(found.segments.begin(), found.segments.end());
  sealed_bytes = 0;
  for (const SegmentInfo& segment : sealed) sealed_bytes += segment.bytes;
  writer = std::move(files.writer);
  checkpoint_file = std::move(files.checkpoint_file);
  active = writer->segment();
  reserved_bytes = writer->reserved_bytes();
  writing_origin = active.origin;
  checkpoint = stored = found.checkpoint.lowest;
  durable_end = found.next;
  was_opened = true;
  if (closing) return;
  state = State::open;
  stats.reason.clear();
  NARAD_LOG_INFO(env.log, "ingress WAL opened", {"directory", o.directory},
                 {"checkpoint", checkpoint}, {"next", durable_end}, {"segments", sealed.size()},
                 {"origin", to_hex16(active.origin.value())}, {"clean", found.clean});
  loop_started();
  tasks.spawn("ingress write", write_loop());
  loop_started();
  tasks.spawn("ingress maintain", maintain_loop());
  changed.notify_all();
}

Task<void> Ingress::Impl::open_loop() {
  while (!closing) {
    co_await stopping.wait_for(o.open_retry);
    if (closing) break;
    Result<void> result = co_await open_wal();
    if (result) break;
    if (result.error().text() != stats.reason) {
      // Operator: This node still accepts no messages. Fix `error`.
      NARAD_LOG_ERROR(env.log, "ingress WAL stays closed", {"error", result.error()});
    }
    stats.reason = result.error().text();
    if (is_refusal(result.error())) break;
  }
  loop_done();
}

// ---- the checkpoint -------------------------------------------------------------------------

Task<void> Ingress::Impl::maintain_loop() {
  while (!closing && !ended) {
    if (!wants_checkpoint() && !wants_shrink() && !wants_compaction()) {
      if (ages()) {
        (void)co_await maintenance.wait_for(seal_at - env.clock.mono());
      } else {
        co_await maintenance.wait();
      }
      continue;
    }
    if (wants_checkpoint()) co_await store_checkpoint();
    if (wants_compaction()) co_await compact();
    if (is_old() || (wants_shrink() && accepted_before == stats.accepted)) {
      shrink_due = true;
      work.notify_all();
    }
    accepted_before = stats.accepted;
    if (!closing && !ended) co_await stopping.wait_for(o.checkpoint_interval);
  }
  loop_done();
}

Task<void> Ingress::Impl::store_checkpoint() {
  const Sequence lowest = checkpoint, end = durable_end;
  std::vector<Sequence> names = superseded;
  for (const SegmentInfo& segment : sealed) {
    if (segment.end > lowest) break;
    names.push_back(segment.first);
  }
  struct Done {
    Result<void> stored;
    Result<void> removed;
  };
  auto job = [fs = &env.fs, directory = o.directory, file = checkpoint_file, lowest, end,
              names]() -> Done {
    Result<void> stored = file->store(Checkpoint{lowest, Sequence(0), end});
    if (!stored) return Done{std::move(stored), ok()};
    // Proof: the checkpoint that was just made durable shows that all their records were
    // dispatched. A superseded segment is replaced by a compacted one that is durable under its
    // final name.
    Result<void> removed = remove_segments(*fs, directory, names);
    return Done{std::move(stored), std::move(removed)};
  };
  Done done = co_await blocking(env, "wal checkpoint", std::move(job));
  const bool good = done.stored && done.removed;
  if (done.stored) {
    stored = lowest;
    stored_end = end;
  }
  if (good) {
    for (std::size_t i = superseded.size(); i < names.size(); ++i) {
      sealed_bytes -= sealed.front().bytes;
      sealed.pop_front();
    }
    superseded.clear();
    relieved.notify_all();
  } else {
    ++stats.checkpoint_failures;
    const Error& error = done.stored ? done.removed.error() : done.stored.error();
    if (!checkpoint_failing) {
      // Operator: Check the disk.
      NARAD_LOG_WARN(env.log, "ingress checkpoint not stored; nothing is lost, it is tried again",
                     {"checkpoint", lowest}, {"error", error});
    }
  }
  checkpoint_failing = !good;
}

// ---- compacting, reading back ---------------------------------------------------------------

bool Ingress::Impl::wants_compaction() const {
  if (env.clock.mono() < compact_again) return false;
  // On a full disk a small gain counts, too.
  const std::uint64_t gain_min = state == State::refusing ? 0 : 2 * wal.segment_bytes_max;
  return worth_compacting(sealed, *backlog, gain_min);
}

// One pass over the segments that are sealed now.
Task<void> Ingress::Impl::compact() {
  const Sequence end = active.first;
  const std::uint64_t compactions = stats.compactions;
  Sequence from{0};
  // Superseded files no longer count towards the backlog limit, so they must not accumulate.
  while (from < end && superseded.empty() && !closing && !ended) {
    auto run = next_run(sealed, *backlog, std::max(from, checkpoint),
                        kRunSegments * wal.segment_bytes_max);
    if (run.empty()) break;
    from = co_await compact_run(std::move(run));
    if (deletable() && !ended) co_await store_checkpoint();
  }
  if (env.clock.mono() >= compact_again) compaction_failing = false;
  if (stats.compactions == compactions) co_return;
  NARAD_LOG_INFO(env.log, "ingress WAL compacted", {"checkpoint", checkpoint},
                 {"partitions_waiting", backlog->homes.size()}, {"bytes", disk_bytes()});
}

// Returns the sequence at which the pass continues.
Task<Sequence> Ingress::Impl::compact_run(std::vector<SegmentInfo> run) {
  const Mutex::Guard guard = co_await sealed_files.lock();
  auto job = [fs = &env.fs, options = wal, run, known = backlog] {
    return compact_segments(*fs, options, run, *known);
  };
  const Result<Compaction> result = co_await blocking(env, "wal compact", std::move(job));
  read_position = {};
  if (!result) {
    compact_again = env.clock.mono() + kCompactionRetry;
    if (!std::exchange(compaction_failing, true)) {
      // Operator: Space around records that wait for a partition cannot be freed. Nothing is lost.
      // Check the disk, and bring back the partition that `/readyz` names.
      NARAD_LOG_WARN(env.log, "ingress WAL not compacted; trying again", {"error", result.error()});
    }
    co_return run.front().end;
  }
  const Compaction& done = result.value();
  run.resize(done.segments);
  if (done.in_doubt) {
    end_after_failed_sync();
  } else if (done.replacement) {
    for (const SegmentInfo& segment : run) {
      sealed_bytes -= segment.bytes;
      if (segment.first != run.front().first) superseded.push_back(segment.first);
    }
    const auto at = std::ranges::find(sealed, run.front().first, &SegmentInfo::first);
    *at = *done.replacement;
    sealed_bytes += at->bytes;
    sealed.erase(at + 1, at + std::ssize(run));
    ++stats.compactions;
    relieved.notify_all();
  }
  co_return run.back().end;
}

Task<Result<WalRange>> Ingress::Impl::read_from_disk(Sequence from, std::size_t records_max,
                                                     std::uint64_t bytes_max) {
  const Mutex::Guard guard = co_await sealed_files.lock();
  SegmentInfo segment = active;
  segment.end = durable_end;
  const auto holder = std::ranges::upper_bound(sealed, from, {}, &SegmentInfo::end);
  if (holder != sealed.end()) segment = *holder;
  ++stats.disk_reads;
  auto job = [fs = &env.fs, directory = o.directory, segment, from, records_max, bytes_max,
              position = read_position]() {
    return read_records(*fs, directory, segment, from, segment.end, records_max, bytes_max,
                        position);
  };
  Result<ReadResult> read = co_await blocking(env, "wal read", std::move(job));
  if (!read) {
    unreadable = std::min(from, unreadable.value_or(from));
    co_return read.error();
  }
  ReadResult& result = read.value();
  if (unreadable && from <= *unreadable && *unreadable < result.next.sequence) unreadable.reset();
  read_position = result.next;
  std::erase_if(result.records, [this](const DurableRecord& record) {
    return inherited.backlog.dispatched(record.sequence, *record.message);
  });
  co_return WalRange{from, result.next.sequence, std::move(result.records)};
}

}  // namespace narad::ingress
