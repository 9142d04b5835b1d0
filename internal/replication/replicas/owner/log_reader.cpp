#include "internal/replication/replicas/owner/log_reader.h"

#include <utility>

#include "internal/replication/replicas/owner/commits.h"
#include "pkg/async/deadline.h"
#include "pkg/seglog/read.h"

namespace narad::replication {
namespace {

constexpr Nanos kStandInsDeadline = std::chrono::seconds(10);

}  // namespace

// Damage is passed on only if no replica can repair it, or the follower would never catch up.
Task<Result<seglog::Chunk>> LogReader::read(seglog::Position from, std::uint64_t bytes_max) {
  for (;;) {
    const seglog::LogViewPtr view = log_.view();
    if (from < view->start()) co_return Error(Errc::gone, "retention has removed the segment");
    if (from >= view->end())
      co_return Error(Errc::unavailable, "the owner's last write has failed");
    auto job = [&fs = context_.env.fs, directory = log_.directory(), view, from, bytes_max] {
      return seglog::read_chunk(fs, directory, *view, from, bytes_max);
    };
    NARAD_CO_TRY(seglog::Chunk chunk,
                 co_await blocking(context_.env, "replica read", std::move(job)));
    if (!chunk.damaged) co_return chunk;
    // The damage is in the previous segment if that ended too early.
    NARAD_CO_TRY(bool repaired, co_await log_.repair_segment(from.segment));
    if (!repaired && chunk.from.segment != from.segment) {
      NARAD_CO_TRY(repaired, co_await log_.repair_segment(chunk.from.segment));
    }
    // The sender for another follower may have repaired the segment since this read.
    const auto has_changed = [&, now = log_.view()](Offset segment) {
      return segment < now->oldest() || seglog::segment_of(*now, segment).generation !=
                                            seglog::segment_of(*view, segment).generation;
    };
    if (repaired || has_changed(from.segment) || has_changed(chunk.from.segment)) continue;
    // Records that are not committed can be sent again, so they must not be committed as damage.
    if (chunk.end <= log_.hwm()) co_return chunk;
    if (bytes_max > 1) {
      bytes_max = 1;
      continue;
    }
    commits_.fail_epoch(Error(Errc::data_loss, "records that are not committed yet are damaged"));
    owned_.reopen();
    co_return Error(Errc::data_loss, "the owner's log is damaged");
  }
}

// The replicas of a tiered log keep no originals, and must not wait for the object store.
Task<Result<bool>> LogReader::lacks_stand_ins() {
  if (const Row row = owned_.current(); !row || row->remote.active()) co_return false;
  NARAD_CO_TRY(const bool has_all,
               co_await log_.verify_stand_ins(Deadline::after(context_.env, kStandInsDeadline)));
  co_return !has_all;
}

}  // namespace narad::replication
