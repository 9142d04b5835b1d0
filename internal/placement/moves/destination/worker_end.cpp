// Worker: the end of a move, and the disposal of staging directories that no move needs.
#include <algorithm>

#include "internal/core/model/disks/data_missing.h"
#include "internal/placement/moves/destination/worker.h"
#include "internal/storage/transfer/copy_history.h"
#include "internal/storage/transfer/histories.h"
#include "internal/storage/transfer/staging_history.h"
#include "pkg/base/text.h"

namespace narad::moves {

Task<void> Worker::done() {
  if (!machine_.flipped()) {
    ++context_.stats.ended_without_flip;
    NARAD_LOG_INFO(env_.log, "move: ended without an ownership change",
                   {"partition", to_string(key_.partition)}, {"move", key_.move_id});
    co_return;
  }
  ++context_.stats.done;
  if (machine_.forced()) {
    ++context_.stats.force_promoted;
    // Operator: The partition's last records may exist only on the source's disk. If the source
    // returns, salvage its quarantined copy.
    NARAD_LOG_WARN(env_.log, "move: force-promoted, since the source is dead",
                   {"partition", to_string(key_.partition)}, {"move", key_.move_id},
                   {"source", key_.source}, {"records", receipt_.records},
                   {"bytes", receipt_.bytes}, {"frozen_ms", receipt_.frozen_ms});
  } else {
    NARAD_LOG_INFO(env_.log, "move: the partition is here",
                   {"partition", to_string(key_.partition)}, {"move", key_.move_id},
                   {"source", key_.source}, {"records", receipt_.records},
                   {"bytes", receipt_.bytes}, {"frozen_ms", receipt_.frozen_ms});
  }
  auto tidy = [&fs = env_.fs, path = path()] { return tidy_install(fs, path); };
  if (auto tidied = co_await blocking(env_, "tidy install", std::move(tidy)); !tidied) {
    // Operator: A small, unused file remains.
    NARAD_LOG_WARN(env_.log, "move: cannot remove staging.json from the installed copy",
                   {"partition", to_string(key_.partition)}, {"why", tidied.error()});
  }
}

Task<void> Worker::dispose() {
  copier_.close();
  auto disposed = co_await dispose_of(key_.source, key_.move_id, machine_.uninstalled());
  if (!disposed) {
    fail(disposed.error());
    co_return;
  }
  machine_.on_disposed(now());
}

// Collects, behind a barrier, the facts that decide_disposal() needs about the staging directory.
Task<Result<DisposalCase>> Worker::gather_disposal_case(std::string source, RaftIndex move_id,
                                                        bool uninstalled) {
  NARAD_CO_TRY(co_await context_.metastore.barrier(context_.timing.barrier_deadline));
  auto inspect = [&fs = env_.fs, directory = staged_path()] {
    return inspect_staging(fs, directory);
  };
  NARAD_CO_TRY(StagingFound found, co_await blocking(env_, "inspect staging", std::move(inspect)));
  DisposalCase c;
  c.holds_records = found.holds_records;
  c.log = found.log;
  c.end = found.end;
  c.uninstalled = uninstalled;
  Incarnation incarnation = key_.incarnation;
  if (found.record) {
    source = found.record->source;
    incarnation = found.record->incarnation;
    // This worker can only have uninstalled the copy of its own move.
    if (found.record->move_id != move_id) c.uninstalled = false;
  }
  const metastore::ViewPtr view = context_.metastore.view();
  c.topic_deleted = view->was_deleted(key_.partition.topic, incarnation);
  const Assignment* row = view->assignment(key_.partition.topic, key_.partition.partition);
  // A reset since the move has replaced the log that was copied, even if this node now owns it.
  const RaftIndex staged_by = found.record ? found.record->move_id : move_id;
  c.row_exists = row != nullptr && row->incarnation == incarnation && row->reset_id <= staged_by;
  // A marker on this disk says nothing about a partition on another disk of this node, which is
  // therefore queried like any other owner.
  c.owned_here = c.row_exists && row->owner_node == key_.self && row->owner_disk == key_.disk;
  // Only a quorum recovery can make this node the owner through a move from before the staged one.
  // The partition here is then older than the staged copy, and proves nothing about it.
  if (c.owned_here && row->owned_by_move < staged_by) c.owned_here = c.row_exists = false;
  const metastore::Member* member = view->members.find(source);
  c.source_gone =
      source != key_.self && (member == nullptr || member->status == metastore::MemberStatus::dead);
  if (c.owned_here) {
    auto read = [&fs = env_.fs, path = path()] { return read_marker(fs, path); };
    NARAD_CO_TRY(auto marker, co_await blocking(env_, "move marker", std::move(read)));
    c.installed_from_source = marker && marker->source == source;
  }
  if (decide_disposal(c) == Disposal::ask_owner) {
    const std::string owner = row->owner_node;
    MoveRef outside{key_.partition, incarnation, RaftIndex(0)};
    NARAD_CO_TRY(c.owner, co_await ask_owner(owner, std::move(outside), std::move(found)));
  }
  co_return c;
}

Task<Result<DisposalCase::Owner>> Worker::ask_owner(std::string node, MoveRef move,
                                                    StagingFound found) {
  auto answer = co_await context_.source.listing(node, move);
  if (!answer && is_data_missing(answer.error())) {
    co_return DisposalCase::Owner{LogId(0), Offset(0), answer.error().text()};
  }
  NARAD_CO_TRY(const Listing listing, std::move(answer));
  DisposalCase::Owner owner{listing.log, listing.hwm, {}};
  if (listing.opening == 0 || listing.log != found.log || listing.hwm < found.end) {
    co_return owner;
  }
  auto read = [&fs = env_.fs, directory = staged_path(), log = found.log] {
    return transfer::read_staged(fs, directory, log);
  };
  NARAD_CO_TRY(auto staged, co_await blocking(env_, "read staging", std::move(read)));
  owner.divergence = transfer::lacks(listing, staged);
  if (!owner.divergence.empty()) co_return owner;
  const KeptRange kept = transfer::kept_range_of(listing);
  const Offset gone_end = std::min(kept.first, found.end);
  if (!staged.empty() && staged.front().base < gone_end) {
    auto compare = [&fs = env_.fs, directory = staged_path(),
                    own = LogHistory{found.log, found.end},
                    theirs = transfer::history_of(listing, node)] {
      return transfer::read_kinship(fs, directory, own, theirs);
    };
    const Kinship kinship = co_await blocking(env_, "history of staging", std::move(compare));
    owner.divergence = transfer::why_needed({staged.front().base, gone_end}, kinship, kept);
    if (!owner.divergence.empty()) co_return owner;
  }
  transfer::CopyInQuestion copy{std::move(node), std::move(move),   staged_path(),
                                found.log,       std::move(staged), true};
  const auto go_on = [] { return true; };
  NARAD_CO_TRY(owner.divergence, co_await transfer::compare_histories(
                                     env_, context_.source, std::move(copy), listing, go_on));
  co_return owner;
}

Task<Result<void>> Worker::quarantine_copy(Offset end) {
  auto rename = [&fs = env_.fs, path = staged_path()] { return quarantine_staging(fs, path); };
  NARAD_CO_TRY(const std::string to,
               co_await blocking(env_, "set staging aside", std::move(rename)));
  ++context_.stats.quarantine;
  // Operator: The source is dead, or cannot show that it has had all of the records. Salvage the
  // copy.
  NARAD_LOG_ERROR(env_.log,
                  "move: the staged copy may hold records that exist nowhere else; quarantined",
                  {"partition", to_string(key_.partition)}, {"path", to}, {"end", end});
  co_return ok();
}

Task<Result<void>> Worker::dispose_of(std::string source, RaftIndex move_id, bool uninstalled) {
  NARAD_CO_TRY(const DisposalCase c, co_await gather_disposal_case(source, move_id, uninstalled));
  const std::string directory = staged_path();
  switch (decide_disposal(c)) {
    case Disposal::remove: {
      // Proof: decide_disposal(), on the state behind a barrier and on the listing that the current
      // owner returned after it.
      auto remove = [&fs = env_.fs, directory] { return remove_staging(fs, directory); };
      co_return co_await blocking(env_, "remove staging", std::move(remove));
    }
    case Disposal::quarantine:
      co_return co_await quarantine_copy(c.end);
    case Disposal::keep:
      // Operator: This node owns the partition through another copy. Inspect `path` with
      // `narad fsck`, and remove it only when you need none of its records.
      NARAD_LOG_ERROR(env_.log,
                      "move: the staged copy may hold records that this node's partition lacks; "
                      "leaving it in place",
                      {"partition", to_string(key_.partition)}, {"path", directory},
                      {"end", c.end});
      co_return ok();
    case Disposal::ask_owner:
      break;
  }
  co_return Error(Errc::unavailable, "the current owner has not been queried");
}

}  // namespace narad::moves
