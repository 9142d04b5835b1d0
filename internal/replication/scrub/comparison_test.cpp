#include "internal/replication/scrub/comparison.h"

#include <gtest/gtest.h>

#include "internal/replication/scrub/segments.h"
#include "pkg/seglog/test_log.h"

namespace narad::scrub {
namespace {

namespace logs = seglog::testing;

// Logs of three segments, on the nodes a, b and c. They are equal until a test changes one.
class ComparedLogs : public ::testing::Test {
 protected:
  struct Copy {
    std::unique_ptr<sim::SimFs> fs = logs::new_disk();
    std::unique_ptr<seglog::SegmentedLog> log;
  };

  ComparedLogs() {
    auto how = logs::options(logs::small());
    how.replicated = true;
    for (const char* node : {"a", "b", "c"}) {
      Copy& copy = copies[node];
      copy.log = seglog::SegmentedLog::open(*copy.fs, how).value();
      EXPECT_TRUE(copy.log->append_marker(RaftIndex(5)));
      logs::fill(*copy.log, 3);
    }
    middle = copies["a"].log->view()->sealed->back();
    end = copies["a"].log->hwm();
  }

  void append(const std::string& node, std::uint64_t origin) {
    ASSERT_TRUE(logs::append(*copies[node].log, logs::recs(origin, 1, 3)));
  }

  // Returns the differences below `until`, found in steps of about one frame.
  std::string differences(Offset until) {
    wire::ReplicaComparison result;
    for (Remaining frames{{}, until}; !frames.empty();) {
      StepDigests steps;
      for (const auto& [node, copy] : copies) {
        const auto step = digest_frames(*copy.fs, logs::kDir, *copy.log->view(), frames, 200);
        steps[node] = decode_step_digest(encode(step.value())).value();
        EXPECT_TRUE(answers(steps[node], frames));
      }
      frames = compare_step(frames, steps, result);
    }
    bytes = result.bytes;
    std::string out;
    for (const wire::ReplicaDifference& d : result.differences) {
      for (const std::string& node : d.nodes) out += node;
      out += d.kind == wire::ReplicaDifference::Kind::damaged ? " damaged " : " diverged ";
      out += cat(d.segment, ':', d.from, '-', d.to, ';');
    }
    return out;
  }

  std::map<std::string, Copy> copies;
  seglog::SegmentInfo middle;
  Offset end{0};
  std::uint64_t bytes = 0;
};

TEST_F(ComparedLogs, UncommittedTailsAndMarkers_AreNoDifference) {
  const seglog::LogViewPtr view = copies["a"].log->view();
  append("a", 2);
  ASSERT_TRUE(copies["b"].log->append_marker(RaftIndex(9)));
  EXPECT_EQ(differences(end), "");
  EXPECT_EQ(bytes, view->sealed->front().bytes + middle.bytes + view->active.bytes);
}

TEST_F(ComparedLogs, AnyFlippedByte_IsDamageOfThatReplicaAlone) {
  for (std::uint64_t byte = 0; byte < middle.bytes; byte += 7) {
    ASSERT_TRUE(copies["b"].fs->corrupt(logs::file_path(middle.base), byte, std::byte{1}));
    const std::string found = differences(end);
    EXPECT_TRUE(found.starts_with(cat("b damaged ", middle.base, ':'))) << byte << found;
    EXPECT_EQ(found.find(';'), found.size() - 1) << byte << found;
    ASSERT_TRUE(copies["b"].fs->corrupt(logs::file_path(middle.base), byte, std::byte{1}));
  }
}

TEST_F(ComparedLogs, MissingFileAndMissingEnd_AreOneRangeEach) {
  ASSERT_TRUE(copies["a"].fs->remove(logs::file_path(middle.base)));
  append("a", 2);
  append("b", 2);
  const Offset until = copies["a"].log->hwm();
  EXPECT_EQ(differences(until), cat("a damaged ", middle.base, ':', middle.base, '-', middle.end,
                                    ";c damaged ", middle.end, ':', end, '-', until, ';'));
}

TEST_F(ComparedLogs, OtherIntactFrames_NameTheMinorityOrEveryReplica) {
  append("a", 2);
  append("b", 3);
  append("c", 2);
  const Offset until = copies["a"].log->hwm();
  EXPECT_TRUE(differences(until).starts_with(cat("b diverged ", middle.end, ':')));
  copies.erase("c");
  EXPECT_TRUE(differences(until).starts_with("ab diverged "));
}

TEST(ReplicaComparison, RetentionOnOneReplica_MovesTheStartWithoutADifference) {
  const StepDigests steps{{"a", {.oldest = Offset(40), .committed = Offset(80)}},
                          {"b", {.committed = Offset(90), .damaged = true}}};
  const Remaining rest{{Offset(40), 0, Offset(40)}, Offset(90)};
  EXPECT_EQ(common_frames(steps), rest);
  wire::ReplicaComparison result;
  EXPECT_EQ(compare_step({{Offset(0), 700, Offset(9)}, Offset(90)}, steps, result), rest);
  EXPECT_TRUE(result.differences.empty());
  EXPECT_FALSE(answers({.next = rest.from, .segment_end = Offset(90)}, rest));
}

TEST(ReplicaComparison, PageToken_IsRefusedIfChangedOrOfAnotherLog) {
  const Remaining frames{{Offset(4), 700, Offset(9)}, Offset(90)};
  const std::string token = page_token(frames, "log");
  EXPECT_EQ(parse_page_token(token, "log"), frames);
  EXPECT_FALSE(parse_page_token(token, "other"));
  for (const std::string& bad : {"1" + token, token + "-", std::string("-"), std::string()})
    EXPECT_FALSE(parse_page_token(bad, "log")) << bad;
}

}  // namespace
}  // namespace narad::scrub
