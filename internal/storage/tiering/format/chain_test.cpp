#include "internal/storage/tiering/format/chain.h"

#include <gmock/gmock.h>

#include "internal/storage/tiering/format/list_file.h"

namespace narad::tiering {
namespace {

using ::testing::ElementsAre;

RemoteSegment uploaded(std::uint64_t base, std::uint64_t end,
                       const RemoteSegment* previous = nullptr) {
  const auto at = static_cast<std::int64_t>(end * 1000);
  return {Offset(base),
          Offset(end),
          UnixMillis(at - 1000),
          UnixMillis(at),
          LogId(7),
          100,
          68,
          previous != nullptr ? id_of(*previous) : 0,
          {1, 2, 3}};
}

RemoteLog log_of(const std::vector<RemoteSegment>& segments) {
  RemoteLog remote;
  for (const RemoteSegment& segment : segments) remote = with_segment(remote, segment);
  return remote;
}

class Chains : public ::testing::Test {
 protected:
  const RemoteSegment a = uploaded(0, 10), b = uploaded(10, 20, &a), c = uploaded(20, 30, &b);
  const RemoteLog remote = log_of({a, b, c});
};

TEST_F(Chains, ObjectsOfAFormerOwner_AreLeftOut) {
  RemoteSegment rival = b;
  rival.sha256[0] = 9;
  const Chain chain = chain_of(remote, {rival, c, uploaded(30, 40, &c), a, b});
  EXPECT_THAT(chain.segments, ElementsAre(a, b, c));
  EXPECT_TRUE(chain.complete());
  EXPECT_EQ(*chain.find(Offset(19)), b);
  EXPECT_EQ(chain.find(Offset(30)), nullptr);
}

TEST_F(Chains, MissingObject_NamesItsOffsets) {
  const Chain chain = chain_of(remote, {a, c});
  EXPECT_THAT(chain.segments, ElementsAre(c));
  EXPECT_EQ(chain.missing, (OffsetSpan{Offset(10), Offset(20)}));
  EXPECT_EQ(chain.find(Offset(5)), nullptr);
  EXPECT_EQ(*chain.find_detached(Offset(5)), a);
  EXPECT_EQ(chain_of(remote, {a, uploaded(2, 10), c}).find_detached(Offset(5)), nullptr);
}

TEST_F(Chains, GivenUpOffsets_StandInOnlyForAMissingObject) {
  const RemoteSegment lost{Offset(10), Offset(20)};
  EXPECT_THAT(chain_of(remote, {a, lost, c}).segments, ElementsAre(a, lost, c));
  EXPECT_THAT(chain_of(remote, {a, lost, b, c}).segments, ElementsAre(a, b, c));
}

TEST_F(Chains, Overlap_IsReadFromTheEarlierObject) {
  const RemoteSegment longer = uploaded(20, 35, &c);
  const Chain chain = chain_of(with_segment(remote, longer), {a, b, c, longer});
  EXPECT_EQ(*chain.find(Offset(29)), c);
  EXPECT_EQ(*chain.find(Offset(30)), longer);
}

TEST_F(Chains, Expiry_DropsLeadingSegmentsFromTheRecord) {
  const Chain chain = chain_of(remote, {a, b, c});
  EXPECT_EQ(end_of_older(chain, UnixMillis(10'000)), Offset(0));
  EXPECT_EQ(end_of_older(chain, UnixMillis(20'001)), Offset(20));
  const RemoteLog later = starting_at(remote, chain, Offset(20));
  EXPECT_EQ(later.segments, 1u);
  EXPECT_EQ(later.bytes, 168u);
  EXPECT_TRUE(chain_of(later, {c}).complete());
  EXPECT_EQ(starting_at(remote, chain, Offset(45)),
            (RemoteLog{.start = Offset(45), .end = Offset(45)}));
}

TEST_F(Chains, Successor_IsOfTheSameLogAndPrefersTheRecordedPredecessor) {
  const RemoteLog first = log_of({a});
  const std::vector<RemoteSegment> known{uploaded(10, 15), b, c};
  EXPECT_EQ(*successor_of(first, LogId(7), known), b);
  EXPECT_EQ(successor_of(first, LogId(8), known), nullptr);
  EXPECT_EQ(successor_of(first, LogId(7), {c}), nullptr);
}

TEST_F(Chains, UnrecordedObjects_ExtendTheLogAsFarAsTheyContinueItsChain) {
  EXPECT_EQ(with_unrecorded(log_of({a}), {a, uploaded(10, 15), b, c, uploaded(40, 50, &c)}),
            remote);
  EXPECT_EQ(with_unrecorded({}, {a, b, c}), remote);
  EXPECT_EQ(with_unrecorded(log_of({a}), {a, uploaded(10, 18, &a), b, uploaded(10, 22, &a), c}),
            remote);
  EXPECT_EQ(with_unrecorded({}, {c}), starting_at(remote, {{c}, {}}, Offset(20)));
}

TEST_F(Chains, CommitTime_IsInterpolated) {
  EXPECT_EQ(estimate_commit(b, Offset(10)), UnixMillis(19'000));
  EXPECT_EQ(estimate_commit(b, Offset(15)), UnixMillis(19'500));
  EXPECT_EQ(estimate_commit(b, Offset(19)), b.written);
}

TEST_F(Chains, Names_AreFixedAndHaveOneSpelling) {
  const std::string name =
      "00000000000000000000-00000000000000000010-9000-10000-0000000000000007-100-68-"
      "0000000000000000-010203" +
      std::string(58, '0') + ".seg";
  EXPECT_EQ(name_of(a), name);
  EXPECT_EQ(parse_name(name), a);
  EXPECT_EQ(to_hex16(id_of(a)), "71320e326777809c");
  EXPECT_EQ(parse_name(name + ".tmp"), std::nullopt);
  EXPECT_EQ(end_in_name(name + ".tmp"), Offset(10));
  EXPECT_EQ(parse_name(name.substr(1)), std::nullopt);
  EXPECT_EQ(end_in_name("notes.txt"), std::nullopt);
  EXPECT_TRUE(parse_name("00000000000000000010-00000000000000000020.lost")->given_up());
  EXPECT_EQ(parse_name("00000000000000000020-00000000000000000020.lost"), std::nullopt);
  EXPECT_EQ(partition_prefix(0xab, Incarnation(0xcd), PartitionId(3), {.series = RaftIndex(41)}),
            "00000000000000ab/00000000000000cd/3/41/");
}

TEST_F(Chains, ListWithAChangedByte_LosesOnlyThatLine) {
  const std::string text = encode_list({a, b, c});
  EXPECT_THAT(decode_list(text).segments, ElementsAre(a, b, c));
  for (std::size_t at = text.find(name_of(b)); at + 1 < text.find(name_of(c)); ++at) {
    std::string changed = text;
    changed[at] ^= 1;
    const ListFile list = decode_list(changed);
    EXPECT_THAT(list.segments, ElementsAre(a, c)) << at;
    EXPECT_EQ(list.damaged_lines, 1u);
  }
}

}  // namespace
}  // namespace narad::tiering
