#include "internal/core/model/operations/record_verdict.h"

#include <gtest/gtest.h>

#include <functional>

namespace narad {
namespace {

using Answer = OwnerAnswer;
using enum RecordVerdict;

// Both logs have the offsets below 100, unless a row changes that.
struct Logs {
  LogHistory copy{LogId(7), Offset(100)};
  LogHistory owner{.log = LogId(7), .end = Offset(100), .node = "n1", .opening = 5};
};
using Change = std::function<void(Logs&)>;

EpochStart epoch(std::uint64_t number, std::uint64_t at) { return {RaftIndex(number), Offset(at)}; }

Change epochs(std::vector<EpochStart> of_copy, std::vector<EpochStart> of_owner,
              std::uint64_t known_below = UINT64_MAX) {
  return [=](Logs& logs) {
    logs.copy.epochs = of_copy;
    logs.copy.epochs_known_below = Offset(known_below);
    logs.owner.epochs = of_owner;
  };
}

// The owner got the offsets below 60 by move 20, with the digest 9.
Change receipt(std::optional<std::uint64_t> digest_of_copy) {
  return [=](Logs& logs) {
    MoveMarker& marker = logs.owner.marker.emplace();
    marker.move_id = RaftIndex(20);
    marker.promoted_hwm = marker.receipt.end = Offset(60);
    marker.receipt.digest = 9;
    logs.copy.receipt_digest = digest_of_copy;
  };
}

Change staged(std::string source, std::uint64_t opening, std::uint64_t move = 30) {
  return [=](Logs& logs) {
    receipt(std::nullopt)(logs);
    logs.copy.staged = {source, RaftIndex(move), opening};
  };
}

TEST(RecordVerdicts, EachHistoryAndAnswer_GiveTheVerdictOfTheTable) {
  struct Row {
    const char* name;
    Change change;
    std::optional<std::uint64_t> offset;
    Answer answer;
    RecordVerdict verdict;
  };
  const Change nothing = [](Logs&) {};
  const Change failover = epochs({epoch(3, 0)}, {epoch(3, 0), epoch(4, 40)});
  const Change other_log = [&](Logs& logs) {
    failover(logs);
    logs.owner.log = LogId(8);
  };
  const Change staged_with_receipt = [](Logs& logs) {
    staged("n1", 5)(logs);
    receipt(9)(logs);
  };
  const std::vector<Row> rows{
      {"the owner has it", nothing, 10, Answer::equal, held},
      {"the owner has another", failover, 10, Answer::lacks, stranded},
      {"freed, without history", nothing, 10, Answer::freed, unproven},
      {"expired, without history", nothing, 10, Answer::expired, unproven},
      {"freed in a common epoch", failover, 39, Answer::freed, finished},
      {"expired in a common epoch", failover, 39, Answer::expired, expired},
      {"only the store could tell", failover, 39, Answer::unknown, unproven},
      {"the owner used the offset again", failover, 40, Answer::freed, stranded},
      {"the copy used it again", epochs({epoch(3, 0), epoch(5, 20)}, {epoch(3, 0)}), 20,
       Answer::freed, stranded},
      {"no common epoch", epochs({epoch(2, 0)}, {epoch(3, 0)}), 10, Answer::freed, unproven},
      {"damage may hide an epoch", epochs({epoch(3, 0)}, {epoch(3, 0)}, 10), 10, Answer::freed,
       unproven},
      {"another log", other_log, 10, Answer::freed, stranded},
      {"cut off, and freed", failover, std::nullopt, Answer::freed, stranded},
      {"cut off, and held", failover, std::nullopt, Answer::equal, held},
      {"within the receipt", receipt(9), 59, Answer::freed, finished},
      {"beyond the receipt", receipt(9), 60, Answer::freed, stranded},
      {"another digest", receipt(1), 10, Answer::freed, unproven},
      {"staged under this opening", staged("n1", 5), 99, Answer::freed, finished},
      {"and beyond the receipt of an earlier move", staged_with_receipt, 99, Answer::freed,
       finished},
      {"staged under another", staged("n1", 4), 99, Answer::freed, presumed},
      {"the same, and expired", staged("n1", 4), 99, Answer::expired, unproven},
      {"staged from another node", staged("n2", 5), 10, Answer::freed, unproven},
      {"its source has moved since", staged("n1", 5, 10), 10, Answer::freed, unproven},
  };
  for (const Row& row : rows) {
    Logs logs;
    row.change(logs);
    const auto offset = row.offset ? std::optional(Offset(*row.offset)) : std::nullopt;
    EXPECT_EQ(to_string(judge(offset, kinship_of(logs.copy, logs.owner), row.answer)),
              to_string(row.verdict))
        << row.name;
  }
}

TEST(KeptRange, OffsetThatIsGone_IsFreedOnlyBetweenTheMarks) {
  const KeptRange kept{Offset(30), Offset(20), Offset(10)};
  EXPECT_EQ(kept.gone(Offset(9)), OwnerAnswer::unknown);
  EXPECT_EQ(kept.gone(Offset(10)), OwnerAnswer::freed);
  EXPECT_EQ(kept.gone(Offset(20)), OwnerAnswer::expired);
}

}  // namespace
}  // namespace narad
