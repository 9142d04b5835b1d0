// Tests of the links between parents and children, through apply().
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <set>

#include "internal/cluster/metastore/codec.h"
#include "internal/cluster/metastore/commands_for_test.h"
#include "internal/cluster/metastore/rules/apply.h"
#include "internal/cluster/metastore/rules/fanout_rules.h"
#include "pkg/base/text.h"

namespace narad::metastore {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

constexpr std::int64_t kHourMillis = 3'600'000;

CreateTopic new_topic(std::string name, std::uint32_t partitions = 3) {
  CreateTopic c;
  c.name = std::move(name);
  c.incarnation = kIncarnation;
  c.partitions = partitions;
  c.retention_ms = 2 * kHourMillis;
  c.max_in_flight_per_partition = 1;
  c.max_acked_ahead_per_partition = 1;
  return c;
}

UpdateTopic update(std::string name) {
  UpdateTopic c;
  c.name = std::move(name);
  c.incarnation = kIncarnation;
  return c;
}

// A cluster with the members n1, n2 and so on, and the topic "orders" with three partitions.
struct Links {
  explicit Links(int members = 3) {
    for (int n = 1; n <= members; ++n) {
      must(RegisterMember{cat("n", n), "h:1", "c:1", "boot", {"d"}, UnixMillis(1)});
    }
    must(new_topic("orders"));
  }
  CommandResult run(const Command& command) {
    CommandResult result = apply(state, state.applied.next(), decode_command(encode(command)));
    check_invariants(state);
    return result;
  }
  void must(const Command& command) {
    const CommandResult result = run(command);
    ASSERT_TRUE(result.done()) << result.text;
  }
  // Returns the code and text of a refusal, which must change nothing.
  std::string refusal(const Command& command) {
    State before = state;
    const CommandResult result = run(command);
    before.applied = state.applied;
    EXPECT_EQ(digest(state), digest(before));
    return cat(to_string(result.code), ": ", result.text);
  }
  const TopicRow& row(std::string_view name) const { return *state.topics.find(name); }
  const Topic& topic(std::string_view name) const { return row(name).topic; }
  const Assignment& first() const { return row("orders").assignments[0]; }

  // A link whose offsets are 10, 11 and so on, read from the current owners.
  NewLink link(const std::string& parent = "orders", std::int64_t delay_ms = 0) {
    NewLink made{parent, kIncarnation, ++epochs, delay_ms, {}, {}};
    for (const Assignment& a : row(parent).assignments) {
      made.offsets.emplace_back(10 + made.offsets.size());
      made.owned_by_move.push_back(a.owned_by_move);
    }
    return made;
  }
  AttachChild attach(std::string child, const std::string& parent = "orders") {
    return {std::move(child), kIncarnation, link(parent)};
  }
  CreateChild child(std::string name, std::int64_t delay_ms = 0) {
    return {new_topic(std::move(name), topic("orders").partitions), link("orders", delay_ms)};
  }
  CreateChild replica(std::string name) {
    CreateChild c = child(std::move(name));
    c.replica = true;
    return c;
  }
  DetachChild detach(const std::string& name) const {
    return {name, kIncarnation, topic(name).attach_epoch};
  }
  void schema(const std::string& name, std::string text) {
    const auto next = static_cast<std::uint32_t>(row(name).schemas.size() + 1);
    must(PutSchema{name, kIncarnation, next, std::move(text)});
  }

  // Both make n2 the owner of orders/0 in place of n1.
  void reset_first() {
    must(MarkUsed{"orders", kIncarnation, PartitionId(0), "n1", "d"});
    must(ResetPartition{"orders", kIncarnation, PartitionId(0), first().changed_at, RaftIndex(0),
                        "boot", "n2", "d", LogId(5), "reset", "lost", UnixMillis(1)});
  }
  void promote_first() {
    must(MarkUsed{"orders", kIncarnation, PartitionId(0), "n1", "d"});
    must(SetTarget{"orders", kIncarnation, PartitionId(0), "n1", RaftIndex(0), "n2", "d",
                   "operator"});
    must(MarkDead{"n1", state.members.find("n1")->stamp});
    must(ForcePromote{"orders", kIncarnation, PartitionId(0), "n1", first().move_id,
                      state.members.find("n1")->dead_mark, "source dead"});
  }

  // Whether no two of the topics have the same partition on one node.
  bool apart(const std::vector<std::string>& names) const {
    for (std::uint32_t p = 0; p < topic("orders").partitions; ++p) {
      std::set<std::string> owners;
      for (const std::string& name : names) owners.insert(row(name).assignments.at(p).owner_node);
      if (owners.size() != names.size()) return false;
    }
    return true;
  }

  State state;
  std::uint64_t epochs = 0;
};

TEST(Links, Replacement_IsRefusedFromLevel15IfAProtectedBacklogWaitsInTheLink) {
  for (const char* name : {"orders", "later"}) {
    Links l;
    l.must(l.child("later", 1000));
    UpdateTopic protect = update(name);
    protect.is_protected = true;
    protect.fanout_only = protect.name == "orders";
    l.must(protect);
    const AttachChild skip{"later", kIncarnation, l.link("orders", 1000),
                           l.topic("later").attach_epoch};
    l.state.feature_level = 15;
    EXPECT_THAT(l.refusal(skip), HasSubstr(cat("conflict: topic ", name, " is protected")));
    l.state.feature_level = 14;
    l.must(skip);
  }
}

TEST(Links, AttachAndDetach_ChangeBothTopics) {
  Links c;
  c.must(new_topic("b", 5));
  c.must(new_topic("a"));
  const TopicRow parent = c.row("orders");
  const TopicRow child = c.row("b");
  const AttachChild attach = c.attach("b");
  c.must(attach);
  c.must(attach);  // repeated
  c.must(c.attach("a"));
  EXPECT_EQ(c.topic("orders").role, TopicRole::parent);
  EXPECT_THAT(c.topic("orders").children, ElementsAre("b", "a"));
  EXPECT_EQ(c.topic("b").attach_epoch, "0000000000000001");
  EXPECT_THAT(c.topic("b").attach_offsets, ElementsAre(Offset(10), Offset(11), Offset(12)));
  EXPECT_EQ(c.row("b").assignments, child.assignments);
  EXPECT_EQ(c.state.versions.topics, c.state.applied);

  const DetachChild detach = c.detach("b");
  c.must(detach);
  c.must(c.detach("a"));
  EXPECT_EQ(c.topic("orders"), parent.topic);
  EXPECT_EQ(c.topic("b"), child.topic);
  c.must(c.attach("b"));
  EXPECT_EQ(c.refusal(detach), "not_found: b was already detached");
}

TEST(Links, RolesAndLimits_AreEnforced) {
  Links c;
  c.must(c.child("kid"));
  c.must(new_topic("other"));
  EXPECT_EQ(c.refusal(c.attach("orders")), "invalid: a topic cannot be its own parent");
  EXPECT_EQ(c.refusal(c.attach("nobody")), "not_found: child topic not found: nobody");
  EXPECT_EQ(c.refusal(c.attach("kid")), "conflict: kid is already a child of orders");
  EXPECT_THAT(c.refusal(c.attach("kid", "other")), HasSubstr("conflict: kid is already a child"));
  EXPECT_THAT(c.refusal(c.attach("other", "kid")), HasSubstr("conflict: kid is a child of orders"));
  EXPECT_THAT(c.refusal(c.attach("orders", "other")), HasSubstr("conflict: orders has children"));
  EXPECT_EQ(c.refusal(c.child("other")), "exists: topic already exists");
  EXPECT_THAT(c.refusal(c.child("x", -1)), HasSubstr("invalid: the delay"));
  EXPECT_THAT(c.refusal(c.child("x", kFanoutDelayMillisMax + 1)), HasSubstr("invalid: the delay"));
  CreateChild stale = c.child("x");
  stale.link.parent_incarnation = Incarnation(8);
  EXPECT_THAT(c.refusal(stale), HasSubstr("conflict: topic orders was deleted and created again"));
  for (std::size_t n = 1; n < kChildrenMax; ++n) c.must(c.child(cat("kid", n)));
  EXPECT_THAT(c.refusal(c.child("x")), HasSubstr("conflict: orders already has 108 children"));
}

TEST(Links, RetentionOfTheParent_CoversEveryDelayByAnHour) {
  Links c;
  EXPECT_THAT(c.refusal(c.child("late", kHourMillis + 1)), HasSubstr("retention_ms 7200001"));
  c.must(c.child("late", kHourMillis));
  UpdateTopic change = update("orders");
  change.retention_ms = 2 * kHourMillis - 1;
  EXPECT_THAT(c.refusal(change), HasSubstr("conflict: child late: a retention of 7199999 ms"));
  change.retention_ms = 0;
  c.must(change);
  c.must(c.child("latest", kFanoutDelayMillisMax));
}

TEST(Links, Deletion_EndsTheLinksAndKeepsTheOtherTopic) {
  Links c;
  c.schema("orders", "true");
  c.must(c.child("a", 5));
  c.must(c.replica("b"));
  c.must(c.child("gone"));
  c.must(DeleteTopic{"gone", kIncarnation});
  EXPECT_THAT(c.topic("orders").children, ElementsAre("a", "b"));
  c.must(DeleteTopic{"orders", kIncarnation});
  for (const char* name : {"a", "b"}) {
    EXPECT_EQ(c.topic(name).role, TopicRole::standalone);
    EXPECT_EQ(c.row(name).schemas.size(), 1u);
  }
}

TEST(Links, Schemas_AreAdoptedAndThenFollowTheParent) {
  Links c;
  c.schema("orders", R"({"type":"object"})");
  c.schema("orders", "true");
  c.must(new_topic("kid"));
  c.must(c.attach("kid"));
  EXPECT_EQ(c.state.versions.schemas, c.state.applied);
  EXPECT_EQ(c.row("kid").schemas.at(0)->text, R"({"type":"object"})");
  EXPECT_THAT(c.refusal(PutSchema{"kid", kIncarnation, 3, "{}"}), HasSubstr("conflict: cannot"));
  c.schema("orders", "{}");
  EXPECT_EQ(*c.row("kid").schema(), *c.row("orders").schema());
  c.must(c.detach("kid"));
  c.schema("kid", "false");
  EXPECT_EQ(c.row("orders").schemas.size(), 3u);
}

TEST(Links, ChildWithSchemas_NeedsTheSameJsonValues) {
  Links c;
  c.must(new_topic("same"));
  c.schema("same", R"({ "minimum": 1.0, "type": "number" })");
  EXPECT_THAT(c.refusal(c.attach("same")), HasSubstr("differ (the parent has none)"));
  c.schema("orders", R"({"type":"number","minimum":1})");
  CreateChild different = c.child("different");
  different.topic.schema = R"({"type":"number","minimum":2})";
  EXPECT_THAT(c.refusal(different), HasSubstr("differ (in version 1)"));
  c.must(c.attach("same"));
  c.schema("orders", "true");
  different.topic.schema = c.row("orders").schemas[0]->text;
  EXPECT_THAT(c.refusal(different), HasSubstr("the parent is at version 2"));
}

TEST(Links, CopiesOfSchemas_StayWithinTheClustersBudget) {
  Links c;
  // Other topics' schemas take all but 3 MiB. The versions share one text, to save memory.
  const std::string mebibyte(kSchemaBytesMax, ' ');
  TopicRow filler = c.row("orders");
  filler.schemas = {
      std::make_shared<const SchemaVersion>(SchemaVersion{1, mebibyte, RaftIndex(1)})};
  for (std::uint64_t n = 3; n < kClusterSchemaBytesMax / kSchemaBytesMax; ++n) {
    filler.topic.name = cat("filler", n);
    c.state.topics.put(std::make_shared<const TopicRow>(filler));
  }
  c.schema("orders", mebibyte);
  c.must(c.child("a"));
  EXPECT_THAT(c.run(PutSchema{"orders", kIncarnation, 2, mebibyte}).text, HasSubstr("the limit"));
  c.must(c.child("b"));
  EXPECT_THAT(c.run(c.child("c")).text, HasSubstr("the limit is 268435456"));
}

TEST(Links, CreatedChildren_AreOnOtherNodesThanTheirParent) {
  for (int members = 2; members <= 5; ++members) {
    Links c(members);
    for (int n = 0; n < members; ++n) {
      c.must(c.child(cat("kid", n)));
      EXPECT_TRUE(c.apart({"orders", cat("kid", n)})) << members << " members";
      c.must(new_topic(cat("shifts-the-turn", n), 1));
    }
  }
  Links alone(1);
  alone.must(alone.replica("copy"));
  EXPECT_EQ(alone.row("copy").assignments[0].owner_node, "n1");
}

TEST(Links, Replicas_GrowWithTheirParentAndStayApart) {
  Links c;
  c.must(c.replica("second"));
  c.must(c.replica("third"));
  c.must(c.child("plain"));
  UpdateTopic grow = update("second");
  grow.partitions = 9;
  EXPECT_THAT(c.refusal(grow), HasSubstr("conflict: second is a replica"));
  grow.name = "orders";
  c.must(grow);
  EXPECT_TRUE(c.apart({"orders", "second", "third"}));
  EXPECT_EQ(c.topic("second").attach_offset(PartitionId(8)), Offset(0));
  EXPECT_EQ(c.topic("plain").partitions, 3u);
  grow.name = "plain";
  c.must(grow);
  EXPECT_TRUE(c.apart({"orders", "plain"}));
}

TEST(Links, Replica_HasNoDelayAndItsParentsPartitionCount) {
  Links c;
  CreateChild copy = c.replica("copy");
  copy.link.delay_ms = 1;
  EXPECT_EQ(c.refusal(copy), "invalid: a replica cannot have a delay");
  copy = c.replica("copy");
  copy.topic.partitions = 4;
  EXPECT_THAT(c.refusal(copy), HasSubstr("as many partitions as its parent, and orders has 3"));
}

TEST(Links, NamedNodes_OwnThePartitionsIfTheyCan) {
  Links c;
  CreateChild copy = c.replica("copy");
  copy.nodes = {"n3", "n9"};
  c.must(copy);
  EXPECT_EQ(c.row("copy").assignments[0].owner_node, "n3");
  EXPECT_TRUE(c.apart({"orders", "copy"}));
}

TEST(AttachOffsets, Reset_ZeroesThatOfItsPartition) {
  Links c;
  c.must(c.child("kid"));
  c.reset_first();
  EXPECT_THAT(c.topic("kid").attach_offsets, ElementsAre(Offset(0), Offset(11), Offset(12)));
  EXPECT_EQ(c.state.versions.topics, c.state.applied);
}

TEST(AttachOffsets, ForcePromote_ZeroesThatOfItsPartition) {
  Links c;
  c.must(c.child("kid"));
  c.promote_first();
  EXPECT_THAT(c.topic("kid").attach_offsets, ElementsAre(Offset(0), Offset(11), Offset(12)));
}

TEST(AttachOffsets, ForcePromote_RemembersTheFormerOneOnlyFromLevel13) {
  for (const std::uint64_t level : {12U, 13U}) {
    Links c;
    c.state.feature_level = level;
    c.must(c.child("kid"));
    c.promote_first();
    const bool remembers = level == 13;
    EXPECT_EQ(c.topic("kid").former_attach_offsets.empty(), !remembers);
    EXPECT_EQ(c.topic("kid").copied_from(PartitionId(0)), Offset(remembers ? 10 : 0));
    EXPECT_EQ(c.topic("kid").copied_from(PartitionId(1)), Offset(11));
    EXPECT_EQ(decode_topic(encode_topic(c.topic("kid"), RaftIndex(1))).value().topic,
              c.topic("kid"));
  }
}

// Leaves the link of "kid" with an offset of 0 in orders/0, which was promoted, and in orders/1.
void promote_before_level_13(Links& c) {
  c.state.feature_level = 12;
  CreateChild kid = c.child("kid");
  kid.link.offsets[1] = Offset(0);
  c.must(kid);
  c.promote_first();
  c.must(RaiseFeatureLevel{kSupportedFeatureLevel, c.state.versions.members});
}

TEST(AttachOffsets, ZeroedBelowLevel13_IsLostUntilTheOwnerNamesTheEndOfItsLog) {
  Links c;
  promote_before_level_13(c);
  EXPECT_THAT(c.topic("kid").former_attach_offsets,
              ElementsAre(kLostAttachOffset, Offset(0), Offset(0)));
  EXPECT_EQ(decode_topic(encode_topic(c.topic("kid"), RaftIndex(1))).value().topic, c.topic("kid"));
  EXPECT_TRUE(replace_lost_offsets(c.state, {"orders", PartitionId(1)}, Offset(7)).empty());

  Topic expected = c.topic("kid");
  expected.former_attach_offsets[0] = Offset(40);
  const TopicPartition first{"orders", PartitionId(0)};
  const AttachChild late = replace_lost_offsets(c.state, first, Offset(5)).at(0);
  AttachChild for_another = late;
  for_another.link.offsets[0] = kLostAttachOffset;
  c.must(for_another);
  c.must(replace_lost_offsets(c.state, first, Offset(40)).at(0));
  c.must(late);
  EXPECT_EQ(c.topic("kid"), expected);
}

TEST(AttachOffsets, ReplacementForAnEarlierOwnerOrLink_IsRefused) {
  Links c;
  promote_before_level_13(c);
  const AttachChild sound =
      replace_lost_offsets(c.state, {"orders", PartitionId(0)}, Offset(40)).at(0);
  AttachChild deposed = sound;
  deposed.link.owned_by_move[0] = RaftIndex(0);
  EXPECT_THAT(c.refusal(deposed), HasSubstr("changed its owner"));
  c.must(c.detach("kid"));
  EXPECT_THAT(c.refusal(sound), HasSubstr("has changed meanwhile"));
}

TEST(AttachOffsets, PlainReset_RemembersNoFormerOne) {
  Links c;
  c.state.feature_level = kSupportedFeatureLevel;
  c.must(c.child("kid"));
  c.reset_first();
  EXPECT_EQ(c.topic("kid").copied_from(PartitionId(0)), Offset(0));
}

TEST(AttachOffsets, ReadFromAnEarlierOwner_AreRefused) {
  for (const auto replace_log : {&Links::reset_first, &Links::promote_first}) {
    Links c;
    const CreateChild late = c.child("kid");
    (c.*replace_log)();
    EXPECT_EQ(c.refusal(late), "conflict: orders/0 changed its owner after its offsets were read");
  }
}

TEST(AttachOffsets, PartitionAddedAfterTheyWereRead_BeginsAtZero) {
  Links c;
  const CreateChild late = c.child("kid");
  UpdateTopic grow = update("orders");
  grow.partitions = 4;
  c.must(grow);
  c.must(late);
  EXPECT_THAT(c.topic("kid").attach_offsets,
              ElementsAre(Offset(10), Offset(11), Offset(12), Offset(0)));
}

TEST(Links, RowsAndCommands_AreOfLevel4) {
  Links c;
  EXPECT_THAT(encode_topic(c.topic("orders"), RaftIndex(1)),
              testing::EndsWith(R"("fanout_delay_ms":0,"changed_at":1})"));
  c.must(c.replica("copy"));
  const auto stored = decode_topic(encode_topic(c.topic("copy"), RaftIndex(1)));
  ASSERT_TRUE(stored) << stored.error().text();
  EXPECT_EQ(stored.value().topic, c.topic("copy"));
}

}  // namespace
}  // namespace narad::metastore
