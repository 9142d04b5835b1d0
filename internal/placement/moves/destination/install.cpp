#include "internal/placement/moves/destination/install.h"

#include <algorithm>

#include "internal/placement/moves/destination/copy_rules.h"
#include "internal/storage/delivery/consumer_state.h"
#include "internal/storage/delivery/journal/lease_format.h"
#include "internal/storage/fanout_cursors/cursor_rules.h"
#include "pkg/base/assert.h"
#include "pkg/seglog/names.h"

namespace narad::moves {
namespace {

using SideFiles = std::vector<transfer::Staging::SideFile>;

void add_consumer_state(const transfer::Staging& staging, UnixMillis now, Offset hwm,
                        SideFiles& files, Finished& out) {
  const Listing& listing = staging.newest().listing;
  const CopiedPositions copied = copied_positions(listing, hwm);
  out.frontier_capped = copied.capped;
  out.frontier_listed = listing.frontier;
  const delivery::SnapshotId id{staging.owner().incarnation.value(), 1};
  files.push_back({delivery::kSnapshotFileName, delivery::encode_snapshot(id, copied.positions)});
  if (const Offset settled = std::min(listing.settled_below, hwm); settled > Offset(0))
    files.push_back({seglog::log_file_name(settled, seglog::kSettledSuffix), {}});
  if (listing.stand_ins_end > Offset(0))
    files.push_back({seglog::log_file_name(listing.stand_ins_end, seglog::kStandInsSuffix), {}});
  for (const std::uint64_t offset : listing.unreadable)
    files.push_back({seglog::log_file_name(Offset(offset), seglog::kUnreadableSuffix), {}});
  // Counts that do not verify are left out. Delays continue on this node's clock.
  delivery::DecodedHistory deliveries = delivery::decode_history(as_bytes(listing.deliveries));
  if (deliveries.readability == delivery::Readability::intact &&
      deliveries.identity == id.identity) {
    (void)delivery::clamp_history(deliveries.history, hwm);
    files.push_back({delivery::kHistoryFileName,
                     delivery::encode_history(id.identity, now, deliveries.history)});
  }
  delivery::DecodedLeases leases = delivery::decode_leases(as_bytes(listing.leases), id.identity);
  if (leases.readability == delivery::Readability::intact) {
    delivery::clamp_leases(leases.state, hwm);
    files.push_back({delivery::kLeasesFileName,
                     delivery::encode_leases(id.identity, leases.version, leases.state)});
  }
}

// Adds the listed cursors. Drops those that do not verify, and lowers those past the high
// watermark.
void add_cursors(const transfer::Staging& staging, Offset hwm, SideFiles& files, Finished& out) {
  const Incarnation parent = staging.owner().incarnation;
  for (const Sidecar& sidecar : staging.newest().listing.cursors) {
    auto cursor = fanout::decode_cursor_file(as_bytes(sidecar.bytes), parent);
    if (!cursor || cursor->child != sidecar.child) {
      ++out.cursors_dropped;
      continue;
    }
    cursor->next = std::min(cursor->next, hwm);
    files.push_back(
        {fanout::cursor_file_name(sidecar.child), fanout::encode_cursor_file(*cursor, parent)});
  }
}

MoveReceipt make_receipt(const transfer::Staging& staging, const FinishPlan& plan) {
  MoveReceipt r = plan.receipt;
  const Listing& listing = staging.newest().listing;
  r.first = listing.segments.empty() ? Offset(0) : listing.segments.front().base;
  r.end = listing.hwm;
  r.records = r.end > r.first ? r.end.minus(r.first) : 0;
  if (plan.partial) {
    r.first = plan.partial->first;
    r.end = plan.partial->end;
    r.records = plan.partial->records;
  }
  r.bytes = staging.bytes();
  r.damaged_blocks = staging.damaged_blocks();
  r.digest = staging.digest();
  return r;
}

MoveMarker make_marker(const transfer::Staging& staging, const FinishPlan& plan, Offset hwm) {
  MoveMarker marker;
  marker.move_id = staging.owner().move_id;
  marker.epoch = plan.epoch;
  marker.source = staging.owner().source;
  marker.self = plan.self;
  marker.incarnation = staging.owner().incarnation;
  marker.promoted_hwm = hwm;
  marker.force_promoted = plan.epoch == 0;
  marker.installed_at = plan.now;
  marker.durable_at = plan.now;  // true once end_finish() has returned; before that it is not there
  marker.links = fanout::joined_links(staging.newest().listing.links, plan.links);
  marker.receipt = make_receipt(staging, plan);
  marker.accepted_loss = plan.accepted_loss;
  return marker;
}

}  // namespace

Result<Finished> begin_finish(transfer::Staging& staging, const FinishPlan& plan) {
  NARAD_ASSERT(staging.reached_source());
  transfer::Staging::FinishPlan log{plan.fresh_log, plan.now};
  if (plan.partial) log.partial_end = plan.partial->end;
  const Offset hwm = log.partial_end.value_or(staging.newest().listing.hwm);
  Finished out;
  add_consumer_state(staging, plan.now, hwm, log.side_files, out);
  add_cursors(staging, hwm, log.side_files, out);
  out.marker = make_marker(staging, plan, hwm);
  log.side_files.push_back({kMoveMarkerFileName, to_bytes(encode_marker_file(out.marker))});
  NARAD_TRY(out.to_sync, staging.begin_finish(log));
  return out;
}

// Cursors that the source no longer lists are removed. A link without a cursor restarts at its
// attach offset, whereas a stale cursor might skip records.
Result<void> end_finish(transfer::Staging& staging, const std::vector<Result<void>>& synced) {
  return staging.end_finish(synced, [](std::string_view name) {
    return fanout::is_cursor_file_name(name) ||
           seglog::parse_log_file_name(name, seglog::kSettledSuffix).has_value() ||
           seglog::parse_log_file_name(name, seglog::kStandInsSuffix).has_value() ||
           seglog::parse_log_file_name(name, seglog::kUnreadableSuffix).has_value();
  });
}

Result<Finished> finish(FileSystem& fs, transfer::Staging& staging, const FinishPlan& plan) {
  NARAD_TRY(Finished finished, begin_finish(staging, plan));
  std::vector<Result<void>> synced;
  for (const std::string& path : finished.to_sync) synced.push_back(transfer::sync_file(fs, path));
  NARAD_TRY(end_finish(staging, synced));
  return finished;
}

Result<std::optional<MoveMarker>> read_marker(FileSystem& fs, const std::string& directory) {
  auto file = read_file(fs, join_path(directory, kMoveMarkerFileName), kMarkerFileBytesMax);
  if (file) return decode_marker_file(as_chars(file.value()));
  if (file.error().code() == Errc::not_found || file.error().code() == Errc::too_large) {
    return std::optional<MoveMarker>();
  }
  return file.error();
}

Result<void> sync_install(FileSystem& fs, const std::string& directory, const std::string& staged) {
  NARAD_TRY(fs.sync_dir(parent_path(directory)));
  return fs.sync_dir(parent_path(staged));
}

Result<void> tidy_install(FileSystem& fs, const std::string& directory) {
  // Proof: the flip was applied, and nothing reads the file after that.
  auto removed = fs.remove(join_path(directory, transfer::kStagingRecordName));
  if (!removed && removed.error().code() != Errc::not_found) return removed.error();
  return ok();
}

}  // namespace narad::moves
