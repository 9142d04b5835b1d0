#pragma once
// What holds a move up, for people: the words that answers, metrics and the log have for it, each
// with its meaning and what to do. The only place for that. Pure.
#include <array>
#include <string>
#include <string_view>

namespace narad::metastore {

struct BlockText {
  std::string_view word;
  std::string_view text;  // FROM and TO stand for the nodes
};

// The first three are those of blocks_of() (move_rules.h), the others those of a destination
// (wire::MoveReport::blocked). While the source is dead, no text may send anybody to abort the
// move: that puts into quarantine what may be the only copy.
inline constexpr std::array kBlockTexts{
    BlockText{"source_dead",
              "FROM, which has the partition, is dead. TO takes over by itself after 2 minutes if "
              "its copy is whole and the move is not paused; if it is not whole, start FROM again "
              "with its disks. Do not abort the move: if the disk of FROM is lost, TO has the only "
              "copy"},
    BlockText{"target_dead",
              "TO, where the partition goes, is dead: start it again. If FROM is alive the move "
              "is called off by itself after 2 minutes, and the partition stays there"},
    BlockText{"target_not_member",
              "TO, where the partition goes, is no member any more: the move is called off by "
              "itself, and the partition stays on FROM"},
    BlockText{"copy_unverifiable",
              "what TO has copied is not what FROM listed, and a new copy did not mend it: look "
              "after the disk of TO and restart TO, which tries once more. As long as FROM is "
              "alive the move may be aborted as well, and begun anew"},
    BlockText{"source_dead_copy_behind",
              "FROM is dead, and TO has not all that was written there: start FROM again with its "
              "disks, and the move goes on by itself. Do not abort it: if the disk of FROM is "
              "lost, what TO has is all that is left"},
    BlockText{"source_went_back",
              "FROM does not have any more what TO has copied from it: stop FROM, mount the right "
              "disk and start it again. If that disk is lost, leave FROM stopped: TO takes over "
              "after 2 minutes if its copy is whole. Do not abort the move: TO may have the only "
              "copy"},
    BlockText{
        "source_data_missing",
        "FROM does not find its files of the partition, and TO has copied nothing: stop FROM, "
        "mount the right disk and start it again. If that disk is lost, abort the move"},
    BlockText{"repeated_failure",
              "the same step has failed five times in the same way on TO. TO keeps trying: fix the "
              "cause that the last error names. If FROM is alive, the move can also be aborted"},
};

// The text of a word, with the nodes' names; empty for one that is not known here, such as that of
// a later release.
std::string explain_block(std::string_view word, std::string_view from, std::string_view to);

}  // namespace narad::metastore
