#include "internal/cluster/membership/voters.h"

#include <gtest/gtest.h>

#include "internal/cluster/membership/reasons.h"
#include "internal/cluster/metastore/rules/apply.h"
#include "pkg/base/text.h"

namespace narad::cluster {
namespace {

using raft::MemberRole;
using raft::ReplicaId;

// "1 2 3 4L 5L": replicas by number, L a learner; the leader is the first.
struct VotingMembers {
  metastore::State state;
  VoterInputs inputs;

  explicit VotingMembers(int voters, int learners) {
    std::vector<raft::Member> members;
    for (int i = 1; i <= voters + learners; ++i) {
      const ReplicaId id(static_cast<std::uint64_t>(i));
      members.push_back({id, node(i), i <= voters ? MemberRole::voter : MemberRole::learner});
      inputs.reachable.insert(id);
      if (i > voters) inputs.caught_up.push_back(id);
      apply(metastore::RegisterMember{node(i), "h", "c", "b", {"d"}, UnixMillis(1)});
    }
    inputs.self = ReplicaId(1);
    inputs.configuration = raft::Configuration::make(std::move(members)).value();
  }
  static std::string node(int i) { return cat("n", i); }
  metastore::CommandResult apply(const metastore::Command& c) {
    return metastore::apply(state, state.applied.next(), c);
  }
  void away(int i) { inputs.reachable.erase(ReplicaId(static_cast<std::uint64_t>(i))); }
  std::uint64_t promoted() const {
    const auto change = next_voter_change(inputs, state);
    return change ? change->replica.value() : 0;
  }
  // One letter for each member.
  void set_zones(std::string_view zones) {
    for (int i = 1; static_cast<std::size_t>(i) <= zones.size(); ++i) {
      metastore::Member row = member(i);
      row.zone = zones[static_cast<std::size_t>(i - 1)];
      state.members.put(std::make_shared<const metastore::Member>(std::move(row)));
    }
  }
  // Applies changes until there is none, and returns the numbers of the voters.
  std::string settled_voters() {
    for (int steps = 0; const auto change = next_voter_change(inputs, state); ++steps) {
      if (steps == 10) return "the changes never end";
      inputs.configuration = raft::apply(inputs.configuration, *change).value();
      inputs.caught_up.push_back(change->replica);
    }
    std::string voters;
    for (const raft::Member& m : inputs.configuration.members())
      voters += m.role == MemberRole::voter ? cat(m.replica) : "";
    return voters;
  }
  const metastore::Member& member(int i) const { return *state.members.find(node(i)); }
  void leave(int i) {
    apply(metastore::SetDraining{node(i), true});
    apply(metastore::Leaving{node(i), member(i).drain_id});
  }
  std::string departure() const {
    const Departure d = next_departure(inputs, state, UnixMillis(5));
    if (const auto* r = std::get_if<RemoveReplica>(&d)) return cat("replica ", r->replica);
    if (const auto* m = std::get_if<metastore::RemoveMember>(&d)) return cat("member ", m->id);
    return std::holds_alternative<HandOver>(d) ? "hand over" : "";
  }
};

TEST(Promotion, NumberOfVoters_BecomesOddOrStays) {
  EXPECT_EQ(VotingMembers(1, 1).promoted(), 0u);
  EXPECT_EQ(VotingMembers(1, 2).promoted(), 2u);
  EXPECT_EQ(VotingMembers(2, 1).promoted(), 3u);
  EXPECT_EQ(VotingMembers(3, 1).promoted(), 0u);
  EXPECT_EQ(VotingMembers(3, 2).promoted(), 4u);
  EXPECT_EQ(VotingMembers(4, 1).promoted(), 5u);
  EXPECT_EQ(VotingMembers(5, 2).promoted(), 0u) << "five are enough";
}

TEST(Demotion, FourVoters_BecomeThreeAndOneThatIsAwayGoes) {
  EXPECT_EQ(VotingMembers(4, 0).settled_voters(), "123");
  VotingMembers w(4, 0);
  w.away(2);
  EXPECT_EQ(w.settled_voters(), "134");
}

TEST(Demotion, FifthMemberIsCatchingUp_FourVotersWaitForIt) {
  VotingMembers w(4, 1);
  w.inputs.caught_up.clear();
  EXPECT_EQ(w.settled_voters(), "1234");
}

TEST(Zones, Votes_AreSpreadSoThatAnyZoneMayFail) {
  const auto voters = [](int count, std::string_view zones) {
    VotingMembers w(count, static_cast<int>(zones.size()) - count);
    w.set_zones(zones);
    return w.settled_voters();
  };
  EXPECT_EQ(voters(3, "abac"), "124");
  EXPECT_EQ(voters(2, "abac"), "124");
  EXPECT_EQ(voters(5, "aaabc"), "145") << "five votes would give zone a the majority";
  EXPECT_EQ(voters(5, "aaabbc"), "12456");
  EXPECT_EQ(voters(3, "aabbc"), "12345");
  EXPECT_EQ(voters(5, "aaabb"), "12345") << "no choice survives the loss of either zone";
}

TEST(Zones, VoterIsAway_NoVoteThatWorksIsMoved) {
  VotingMembers w(3, 1);
  w.set_zones("abac");
  w.away(2);
  EXPECT_EQ(w.settled_voters(), "123");
}

TEST(Promotion, LearnerThatIsAwayOrBehind_DoesNotRaiseTheQuorum) {
  VotingMembers w(2, 1);
  w.inputs.caught_up.clear();
  EXPECT_EQ(w.promoted(), 0u);
  w = VotingMembers(2, 1);
  w.away(3);
  EXPECT_EQ(w.promoted(), 0u);
}

TEST(Promotion, QuorumThatWouldNeedASilentVoter_IsNotMade) {
  VotingMembers w(4, 2);
  w.away(4);
  EXPECT_EQ(w.promoted(), 5u) << "three of five answer without it";
  w.away(3);
  EXPECT_EQ(w.promoted(), 5u) << "three of five answer, the new one among them";
  w.away(2);
  EXPECT_EQ(w.promoted(), 0u);
}

TEST(Promotion, MemberThatDrainsOrIsDeadOrUnknown_StaysALearner) {
  VotingMembers w(2, 1);
  w.apply(metastore::SetDraining{"n3", true});
  EXPECT_EQ(w.promoted(), 0u);
  w = VotingMembers(2, 1);
  w.apply(metastore::MarkDead{"n3", w.member(3).stamp});
  EXPECT_EQ(w.promoted(), 0u);
  w = VotingMembers(2, 1);
  w.state.members.erase("n3");
  EXPECT_EQ(w.promoted(), 0u) << "admitted by Raft, not registered yet";
}

TEST(Promotion, DEC_5_VoterThatIsAboutToGo_IsReplacedBefore) {
  VotingMembers w(3, 1);
  EXPECT_EQ(w.promoted(), 0u) << "four voters survive no more than three";
  w.apply(metastore::SetDraining{"n3", true});
  EXPECT_EQ(w.promoted(), 4u) << "without n3 it is the third";
  metastore::CreateTopic topic;
  topic.name = "orders";
  topic.incarnation = Incarnation(7);
  topic.partitions = 3;
  topic.max_in_flight_per_partition = topic.max_acked_ahead_per_partition = 1;
  w = VotingMembers(3, 1);
  w.apply(topic);
  w.apply(metastore::SetDraining{"n3", true});
  EXPECT_EQ(w.promoted(), 0u) << "it still has a partition, and the drain may be cancelled";
  w = VotingMembers(4, 1);
  w.leave(2);
  EXPECT_EQ(w.promoted(), 0u) << "three stay: a fourth would be one too many";
}

// Whatever is away, a promotion never leaves a majority of the voters out of reach.
TEST(Promotion, EverySmallPicture_KeepsAMajorityWithinReach) {
  int promotions = 0;
  for (int voters = 1; voters <= 5; ++voters) {
    for (int learners = 0; learners <= 3; ++learners) {
      for (unsigned away = 0; away < (1u << (voters + learners)); ++away) {
        if ((away & 1) != 0) continue;  // the leader is here
        VotingMembers w(voters, learners);
        for (int i = 1; i <= voters + learners; ++i) {
          if ((away >> (i - 1)) & 1) w.away(i);
        }
        const auto change = next_voter_change(w.inputs, w.state);
        if (!change) continue;
        ++promotions;
        const auto after = raft::apply(w.inputs.configuration, *change);
        ASSERT_TRUE(after);
        std::size_t there = 0;
        for (ReplicaId v : after.value().voters()) there += w.inputs.reachable.contains(v) ? 1 : 0;
        ASSERT_GE(there, after.value().voter_count() / 2 + 1);
        ASSERT_LE(after.value().voter_count(), 5u);
      }
    }
  }
  EXPECT_GT(promotions, 50);
}

TEST(Departure, LeavingMember_GoesFromRaftFirst) {
  VotingMembers w(3, 0);
  EXPECT_EQ(w.departure(), "");
  w.leave(3);
  EXPECT_EQ(w.departure(), "replica 3");
  w.inputs.configuration = raft::apply(w.inputs.configuration,
                                       {raft::ConfigurationChange::Kind::remove, ReplicaId(3), ""})
                               .value();
  EXPECT_EQ(w.departure(), "member n3");
  w.apply(metastore::RemoveMember{"n3", w.member(3).drain_id, UnixMillis(5)});
  EXPECT_EQ(w.departure(), "");
}

TEST(Departure, LeaderThatLeaves_HandsOverInsteadOfRemovingItself) {
  VotingMembers w(3, 0);
  w.leave(1);
  EXPECT_EQ(w.departure(), "hand over");
  EXPECT_EQ(transferee(w.inputs, w.state), ReplicaId(2));
}

TEST(Departure, RemovalThatWouldNeedASilentVoter_Waits) {
  VotingMembers w(3, 0);
  w.leave(3);
  w.away(2);
  EXPECT_EQ(w.departure(), "");
}

TEST(Departure, ReplicaOfARemovedMember_IsCleanedUp) {
  VotingMembers w(3, 1);
  w.state.members.erase("n4");
  w.state.tombstones.put(std::make_shared<const metastore::Tombstone>(
      metastore::Tombstone{"n4", RaftIndex(4), UnixMillis(1)}));
  EXPECT_EQ(w.departure(), "replica 4");
}

TEST(Transferee, LivingVoterThatStays_IsPreferred) {
  VotingMembers w(3, 1);
  EXPECT_EQ(transferee(w.inputs, w.state), ReplicaId(2));
  w.apply(metastore::SetDraining{"n2", true});
  EXPECT_EQ(transferee(w.inputs, w.state), ReplicaId(3));
  w.away(3);
  EXPECT_EQ(transferee(w.inputs, w.state), ReplicaId(2)) << "better one that drains than none";
  w.away(2);
  EXPECT_EQ(transferee(w.inputs, w.state), ReplicaId()) << "a learner leads nobody";
}

TEST(Reasons, EachPhase_SaysWhatIsMissing) {
  Standing s;
  EXPECT_EQ(why_not_ready(s).at(0), "membership: contacting the configured peers");
  s.phase = Standing::Phase::waiting;
  s.detail = "waiting to hear from n2 (connection refused)";
  EXPECT_EQ(why_not_ready(s).at(0), "membership: waiting to hear from n2 (connection refused)");
  s.phase = Standing::Phase::joining;
  s.cluster_id = 0xc1;
  s.detail = "n1 knows no leader";
  EXPECT_EQ(why_not_ready(s).at(0),
            "membership: joining cluster 00000000000000c1; last response: n1 knows no leader");
  s.phase = Standing::Phase::member;
  s.without_leader = std::chrono::milliseconds(12'345);
  EXPECT_EQ(why_not_ready(s).at(0),
            "cluster 00000000000000c1 has had no leader for 12s: a majority of its voters must be "
            "up and reach each other");
  s.is_copy = true;
  EXPECT_TRUE(why_not_ready(s).at(0).starts_with("membership: this node is a copy"));
  s.leader = "n2";
  EXPECT_EQ(why_not_ready(s).at(0), "catching up with the metadata of leader n2");
  s.caught_up = true;
  EXPECT_EQ(why_not_ready(s).at(0),
            "the cluster's bootstrap entry has not been applied on this node yet");
  s.bootstrap_entry = true;
  s.dead = true;
  EXPECT_EQ(why_not_ready(s).size(), 1u);
  s.dead = false;
  EXPECT_TRUE(why_not_ready(s).empty());
  s.heartbeat = "n2 did not answer";
  EXPECT_EQ(why_not_ready(s).at(0), "heartbeat: n2 did not answer");
  s.phase = Standing::Phase::removed;
  s.detail = removed_text("n3", RaftIndex(12), UnixMillis(1'783'615'000'000), "/var/lib/narad");
  EXPECT_EQ(
      why_not_ready(s).at(0),
      "membership: node n3 was removed from its cluster at 2026-07-09T16:36:40.000Z (entry "
      "12). Its node id cannot be reused. To use this machine again, move /var/lib/narad away "
      "and start with an empty one under a new node id");
}

TEST(Forget, OnlyAServerWithoutAMemberRecord_MayBeRemoved) {
  VotingMembers w(4, 1);
  w.state.members.erase("n4");
  w.state.members.erase("n5");
  const auto refusal = [&](const char* node) {
    const auto server = check_forget(w.inputs, w.state, node);
    return server ? std::nullopt : std::optional(server.error().code());
  };
  EXPECT_EQ(refusal("n1"), Errc::invalid_argument);
  EXPECT_EQ(refusal("n2"), Errc::conflict);
  EXPECT_EQ(refusal("n9"), Errc::not_found);
  EXPECT_EQ(refusal("n4"), std::nullopt);
  w.away(2);
  w.away(3);
  EXPECT_EQ(refusal("n4"), Errc::conflict) << "one of three voters would be reachable";
  EXPECT_EQ(refusal("n5"), std::nullopt) << "a non-voter is in no quorum";

  metastore::TopicRow row;
  row.topic.name = "orders";
  row.assignments.emplace_back().owner_node = "n5";
  w.state.topics.put(std::make_shared<const metastore::TopicRow>(std::move(row)));
  EXPECT_EQ(refusal("n5"), Errc::conflict) << "a partition names it";
}

}  // namespace
}  // namespace narad::cluster
