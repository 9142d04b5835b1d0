#pragma once
// The explanations of why a move is blocked. For each reason code that the API, the metrics and the
// log use, the table says what it means and what the operator should do. These texts are defined
// only here. Pure.
#include <array>
#include <span>
#include <string>
#include <string_view>

namespace narad::metastore {

struct BlockText {
  std::string_view word;  // the reason code
  std::string_view text;  // FROM and TO are replaced by the source and destination node ids
};

// No text may advise aborting a move while its source is dead, because an abort quarantines what
// may be the only copy.
inline constexpr std::array kBlockTexts{
    BlockText{
        "source_dead",
        "FROM, which has the partition, is dead. TO takes over automatically after 2 minutes "
        "(moves.force_promote_after) if "
        "its copy is complete, the move is not paused, and the topic has no deduplication window. "
        "Otherwise restart FROM "
        "with its disks. Do not abort the move: if FROM's disk is lost, TO has the only copy"},
    BlockText{
        "target_dead",
        "the destination TO is dead: restart it. If FROM is alive, the move is aborted "
        "automatically after 2 minutes (moves.dead_target_after) and the partition stays on FROM"},
    BlockText{"target_not_member",
              "the destination TO is no longer a cluster member. The move will be aborted "
              "automatically and the partition stays on FROM"},
    BlockText{
        "owner_dead",
        "the owner of the replicated partition is dead, and no in-sync replica has taken over. "
        "Restart it or another in-sync node, and the move continues. If those are lost for "
        "good, see narad cluster promote-replica"},
    BlockText{
        "replica_dead",
        "a node that is to hold a replica is dead: restart it. If the move adds that replica, it "
        "is aborted after 2 minutes (moves.dead_target_after). Otherwise the replica is replaced "
        "after replication.replace_after"},
    BlockText{"copy_unverifiable",
              "the copy on TO does not match the files that FROM listed, and copying again did not "
              "fix it or was not possible. Check TO's disk and restart TO, which then tries once "
              "more. If FROM is alive, you can also abort the move and start it again. If FROM's "
              "disk is lost, narad cluster moves promote can keep the intact records"},
    BlockText{"source_dead_copy_behind",
              "FROM is dead, and TO has not copied all of its records. Restart FROM with its disks "
              "and the move continues automatically. Do not abort the move: if FROM's disk is "
              "lost, the partial copy on TO is all that is left. narad cluster moves promote shows "
              "what it lacks, and can make it the partition"},
    BlockText{
        "source_went_back",
        "FROM no longer has the data that TO copied from it. Stop FROM, mount the correct disk and "
        "restart it. If that disk is lost, leave FROM stopped: TO takes over after 2 minutes "
        "(moves.force_promote_after) if "
        "its copy is complete. Do not abort the move: TO may have the only copy"},
    BlockText{"source_data_missing",
              "FROM cannot find the partition's files, and TO has not copied anything. Stop FROM, "
              "mount the correct disk and restart it. If that disk is lost, abort the move and "
              "see narad cluster reset-partition"},
    BlockText{"repeated_failure",
              "the same step has failed five times in the same way on TO. TO keeps trying: fix the "
              "cause that the last error names. If FROM is alive, the move can also be aborted"},
    BlockText{
        "awaiting_sweep",
        "the partition has only just moved to FROM, and its old copy is still being compared "
        "and deleted. The move to TO starts by itself when that is done, or after 60 seconds"},
};
// These come from blocks_of() (move_rules.h). The destination reports the other codes
// (wire::MoveReport::blocked).
inline constexpr auto kBlocksInMetadata = std::span(kBlockTexts).first<5>();

// Returns the explanation of the reason code `word` with the node ids filled in. Returns an empty
// string for an unknown code, such as one from a later release.
std::string explain_block(std::string_view word, std::string_view from, std::string_view to);

}  // namespace narad::metastore
