// Tests the operator's side of a plan: reading and writing files, relating them to a cluster,
// generating them, and estimating their cost.
#include "internal/placement/plans/plan_file.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <set>

#include "internal/placement/plans/cost.h"
#include "internal/placement/plans/file_text.h"
#include "internal/placement/plans/generate.h"
#include "internal/placement/plans/layout_for_test.h"
#include "internal/placement/plans/resolve.h"
#include "pkg/base/text.h"

namespace narad::plans {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using Names = std::vector<std::string>;

constexpr std::uint64_t kMiB = 1 << 20;

const std::string kKafka = R"({
  "version": 1,
  "partitions": [
    {"topic": "orders", "partition": 3, "replicas": [1, 2, 4], "log_dirs": ["any", "any", "any"]},
    {"topic": "orders", "partition": 7, "replicas": [2, 4, 0], "log_dirs": ["/mnt/b/", "any", "any"]}
  ]
}
)";
const std::string kCurrent =
    "Current partition replica assignment\n"
    R"({"version":1,"partitions":[{"topic":"orders","partition":7,"replicas":[1,2,3]},)"
    R"({"topic":"orders","partition":3,"replicas":[0,1,2]}]})"
    "\n\n";
const std::string kProposed = "Proposed partition reassignment configuration";

PlanFile parsed(const std::string& text) {
  auto file = read_plan_file(text);
  EXPECT_TRUE(file) << file.error().text();
  return file ? std::move(file).value() : PlanFile{};
}

template <class T>
std::string error_of(const Result<T>& result) {
  return result ? "no error" : result.error().text();
}

std::string with_entries(const std::string& entries) {
  return cat("{\"partitions\": [\n", entries, "]}");
}

std::string replaced(std::string text, std::string_view from, std::string_view to) {
  for (std::size_t at = 0; (at = text.find(from, at)) != std::string::npos; at += to.size()) {
    text.replace(at, from.size(), to);
  }
  return text;
}

// Encodes ASCII text with `before` and `after` around each character.
std::string widened(const std::string& text, std::size_t before, std::size_t after) {
  std::string out;
  for (const char c : text) out += cat(std::string(before, '\0'), c, std::string(after, '\0'));
  return out;
}

Names described(const std::vector<Placement>& placements) {
  Names out;
  for (const Placement& p : placements) {
    out.push_back(cat(to_string(p.partition), ' ', p.to, p.disk.empty() ? "" : ":", p.disk));
  }
  return out;
}

Layout five_nodes() {
  Layout layout = layout_of({"n0", "n1", "n2", "n3", "n4"});
  add_topic(layout, "orders", Names(8, "n0"));
  return layout;
}

// ---- files

TEST(PlanFile, KafkaJson_IsReadWithItsLines) {
  const PlanFile file = parsed(kKafka);
  ASSERT_EQ(file.entries.size(), 2U);
  EXPECT_THAT(file.entries[1].to,
              ElementsAre(FilePlace{"2", "/mnt/b/"}, FilePlace{"4", ""}, FilePlace{"0", ""}));
  EXPECT_EQ(describe_entry(file, 1), "entry 2 (orders/7, line 5)");
  EXPECT_THAT(file.notices, IsEmpty());
  EXPECT_FALSE(reversed(file));
}

TEST(PlanFile, EveryWayOfSavingIt_GivesTheSamePlan) {
  const std::string crlf = replaced(kKafka, "\n", "\r\n");
  const Names variants = {
      "\xEF\xBB\xBF" + crlf,
      replaced("// caf\u00e9\n" + kKafka, "\n", "\r"),
      kKafka.substr(0, kKafka.size() - 1),
      "// {\"old\": 1}\n/* { */ # {\n" + replaced(kKafka, "1,\n", "1, // }\n /* } */ # }\n") +
          "// end",
      replaced(replaced(kKafka, "]}\n", "],},\n"), "4]", "4,]"),
      replaced(replaced(kKafka, ": 3,", ": \"3\","), "[1, 2,", "[\"1\", 2.0,"),
      replaced(kKafka, "\"any\"", "\" Any \""),
  };
  for (const std::string& text : variants) {
    EXPECT_EQ(write_plan_file(parsed(text)), write_plan_file(parsed(kKafka))) << text;
  }
}

TEST(PlanFile, PastedOutputOfGenerate_GivesTheProposalAndRemembersTheCurrentAssignment) {
  for (const std::string& text :
       {cat(kCurrent, kProposed, '\n', kKafka), cat(kCurrent, kProposed, ' ', kKafka),
        cat("$ ${KAFKA}/bin/reassign --generate\nSLF4J: libs/*\n", kCurrent, kProposed, "\n\n",
            kKafka, "$ ")}) {
    const PlanFile file = parsed(text);
    EXPECT_EQ(digest_of(file), digest_of(parsed(kKafka)));
    EXPECT_THAT(file.notices, ElementsAre(HasSubstr("its proposed assignment is used")));
    const PlanFile back = reversed(file).value_or(PlanFile{});
    EXPECT_THAT(write_plan_file(back), HasSubstr(R"("partition": 3, "replicas": [0, 1, 2])"));
  }
}

TEST(PlanFile, CurrentAssignmentAlone_IsUsedOnlyIfKafkaSavedItForARollback) {
  EXPECT_THAT(error_of(read_plan_file(kCurrent)), HasSubstr("paste the proposal too"));
  const PlanFile file = parsed(
      kCurrent + "Save this to use as the --reassignment-json-file option during rollback\n");
  EXPECT_EQ(file.entries.size(), 2U);
  EXPECT_THAT(file.notices, ElementsAre(HasSubstr("saved for a rollback")));
}

TEST(PlanFile, AMistake_IsNamedWithItsPosition) {
  const std::string one = R"({"topic": "t", "partition": 0, "to": "n1"})";
  const auto changed = [&](std::string_view from, std::string_view to) {
    return with_entries(replaced(one, from, to));
  };
  const std::vector<std::pair<std::string, std::string>> cases = {
      {"", "the file has no plan"},
      {"orders,3,1", "line 1: expected a JSON object"},
      {"my plan\n" + kKafka, "line 1: expected JSON that starts with '{'"},
      {kKafka + "done", "line 8: there is more text"},
      {kKafka + kKafka, "line 8: a second JSON object"},
      {cat(kProposed, kKafka, kProposed, kKafka), "line 8: this is a second proposal"},
      {cat(kCurrent, kProposed, "\n  {\"version\": 1 \"x\"}"),
       "line 5, column 17: expected a comma"},
      {kKafka.substr(0, kKafka.size() - 2), "has no closing '}'"},
      {"\xFF\xFE" + widened(kKafka, 0, 1), "line 1: this is not UTF-8 text"},
      {widened(kKafka, 1, 0), "line 1: this is not UTF-8 text"},
      {widened(kKafka, 0, 3), "line 1: this is not UTF-8 text"},
      {kKafka + "// caf\xE9", "line 8: this is not UTF-8 text"},
      {replaced(kKafka, "  ", "\xC2\xA0 "), "line 2, column 1: this character is not allowed"},
      {"```json\n" + kKafka + "```\n", "line 1: expected JSON that starts with '{'; remove this"},
      {R"({"version": 2, "moves": []})", R"(line 1, column 13: "version" must be 1)"},
      {R"({"topics": []})", "plan generate --topics-file"},
      {with_entries("3"), "line 2, column 1: entry 1: expected an object, not a number"},
      {with_entries(one + ",\n" + one), "entry 2 (t/0, line 3): this partition is also in entry 1"},
      {changed("0", "-1"), R"(line 2, column 29: entry 1: "partition" must be a whole number)"},
      {changed("0", "4294967296"), R"("partition" must be a whole number)"},
      {changed("\"t\"", R"("a\u001b")"), R"("topic" must be a name)"},
      {changed("\"to\"", "\"too\""), R"("to" or "replicas" is missing)"},
      {changed("}", R"(, "to": "n2"})"), R"("to" is given twice)"},
      {changed("}", R"(, "replicas": [1]})"), "not both"},
      {changed("}", R"(, "pin": "no"})"), "true or false"},
      {replaced(kKafka, "[1, 2, 4]", "[]"), R"("replicas" must name 1 to)"},
      {replaced(kKafka, "[1, 2, 4]", "[1, 2, 1]"), R"("replicas" names "1" twice)"},
      {replaced(kKafka, "[2, 4, 0]", "[2, 4]"), R"(entry 2: "log_dirs" must have one item)"},
  };
  for (const auto& [text, error] : cases)
    EXPECT_THAT(error_of(read_plan_file(text)), HasSubstr(error));
}

TEST(PlanFile, AnUnknownField_GetsOneNotice) {
  EXPECT_THAT(parsed(replaced(kKafka, "log_dirs", "log_dir")).notices,
              ElementsAre(R"(line 4, column 64: the unknown field "log_dir" is ignored)"));
}

TEST(PlanFile, MoreThanAMillionEntries_AreRefusedBeforeTheyAreParsed) {
  std::string entries;
  for (std::size_t i = 0; i <= kFileEntriesMax; ++i) entries += "{}";  // not even valid JSON
  EXPECT_THAT(error_of(read_plan_file(with_entries(entries))),
              HasSubstr("more than 1,000,000 entries"));
}

TEST(PlanFile, TopicsToMove_AreReadWithoutRepeats) {
  const auto file =
      read_topics_file(R"({"topics": [{"topic": "b"}, "a", {"topic": "b"},], "version": 1})");
  ASSERT_TRUE(file) << file.error().text();
  EXPECT_THAT(file.value().topics, ElementsAre("b", "a"));
  EXPECT_THAT(error_of(read_topics_file(kKafka)), HasSubstr("not a list of topics"));
  EXPECT_THAT(error_of(read_topics_file(R"({"topics": []})")), HasSubstr("is empty"));
}

TEST(PlanFile, AGeneratedFile_HasAFixedFormAndRevertsPlaceAndPin) {
  const std::string text =
      write_plan_file(to_file({{{"orders", PartitionId(1)}, "n2", "b"}}, five_nodes()));
  EXPECT_EQ(text, R"({
  "version": 1,
  "computed_from": {"cluster_id": "c1", "index": 7, "time": ""},
  "partitions": [
    {"topic": "orders", "partition": 1, "from": "n0", "from_disk": "/mnt/a", "to": "n2", "disk": "/mnt/b"}
  ]
}
)");
  const PlanFile back = parsed(write_plan_file(reversed(parsed(text)).value_or(PlanFile{})));
  EXPECT_THAT(resolve(back, five_nodes(), {}).request.entries,
              ElementsAre(Placement{{"orders", PartitionId(1)}, "n0", "a", false}));
}

// ---- resolving

TEST(BrokerIds, ANumber_NamesTheMemberWithThatIdOrTheOnlyOneThatEndsInIt) {
  const Layout layout = layout_of({"1", "n1", "narad-02", "n14", "a3", "b3"});
  const auto named = [&](std::string_view name, const BrokerMap& map = {}) {
    const auto id = member_named(layout, map, name);
    return id ? id.value() : id.error().text();
  };
  EXPECT_EQ(named("1"), "1");
  EXPECT_EQ(named("2"), "narad-02");
  EXPECT_EQ(named("14"), "n14");
  EXPECT_THAT(named("4"), HasSubstr("--map 4=NODE"));
  EXPECT_THAT(named("3"), HasSubstr("several members: a3 and b3"));
  EXPECT_EQ(named("3", {{"3", "b3"}}), "b3");
  EXPECT_EQ(named("1", {{"1", "a3"}}), "a3");
  EXPECT_THAT(named("2", {{"2", "gone"}}), HasSubstr(R"("gone" (from --map) is not a member)"));
  EXPECT_THAT(error_of(parse_broker_map({"4"})), HasSubstr("ID=NODE"));
  EXPECT_THAT(error_of(parse_broker_map({"4=a", "4=b"})), HasSubstr("two nodes"));
}

TEST(ResolvePlan, FurtherReplicas_PlaceTheChildrenAndTheSurplusIsIgnoredWithANotice) {
  Layout layout = five_nodes();
  add_topic(layout, "copy", Names(8, "n3"), "orders");
  const Resolved plan = resolve(parsed(replaced(kKafka, "4]", "99]")), layout, {});
  EXPECT_THAT(described(plan.request.entries),
              ElementsAre("orders/3 n1", "copy/3 n2", "orders/7 n2:b", "copy/7 n4"));
  EXPECT_EQ(plan.problem_count, 0U);
  EXPECT_THAT(plan.request.replica_changes, IsEmpty());
  EXPECT_THAT(plan.notices,
              ElementsAre(HasSubstr("orders (2 copies). The surplus nodes are ignored"),
                          HasSubstr("asynchronous")));
}

TEST(ResolvePlan, ChangeReplicasWithMoreNodes_CreatesChildrenUnderFreeNames) {
  Layout layout = five_nodes();
  add_topic(layout, "orders-replica", {"n0"});
  const Resolved plan = resolve(parsed(kKafka), layout, {.change_replicas = true});
  EXPECT_THAT(plan.request.replica_changes,
              ElementsAre(ReplicaChange{"orders", "orders-replica-2", false},
                          ReplicaChange{"orders", "orders-replica-3", false}));
  EXPECT_EQ(described(plan.request.entries).back(), "orders-replica-3/7 n0");
  EXPECT_THAT(plan.notices,
              ElementsAre(HasSubstr("from 1 to 3 copies"), HasSubstr("asynchronous")));
  EXPECT_EQ(estimate_cost(plan.request, layout).replica_bytes, 2U * 8 * 1000);
}

TEST(ResolvePlan, FewerNodes_DetachTheNewestReplicaOnlyWithChangeReplicas) {
  Layout layout = five_nodes();
  add_topic(layout, "old", Names(8, "n1"), "orders");
  add_topic(layout, "new", Names(8, "n2"), "orders");
  const PlanFile file =
      parsed(with_entries(R"({"topic": "orders", "partition": 0, "replicas": [3, 4]})"));
  EXPECT_THAT(resolve(file, layout, {}).request.replica_changes, IsEmpty());
  const Resolved plan = resolve(file, layout, {.change_replicas = true});
  EXPECT_THAT(plan.request.replica_changes, ElementsAre(ReplicaChange{"orders", "new", true}));
  EXPECT_THAT(described(plan.request.entries), ElementsAre("orders/0 n3", "old/0 n4"));
}

TEST(ResolvePlan, ChangeReplicasWithDifferentCounts_IsAProblem) {
  const PlanFile file =
      parsed(with_entries(R"({"topic": "orders", "partition": 0, "replicas": [3, 4]},
                                             {"topic": "orders", "partition": 1, "replicas": [3]})"));
  const Resolved plan = resolve(file, five_nodes(), {.change_replicas = true});
  ASSERT_EQ(plan.problems.size(), 1U);
  EXPECT_THAT(plan.problems[0].detail, HasSubstr("it names 1 node, but entry 1 names 2"));
  EXPECT_THAT(plan.request.replica_changes, IsEmpty());
}

TEST(ResolvePlan, ProblemsOfBothSides_NameTheEntriesOfTheFile) {
  const PlanFile file =
      parsed(with_entries(R"({"topic": "orders", "partition": 0, "to": 1, "disk": "/kafka"},
                                             {"topic": "gone", "partition": 0, "to": 1},
                                             {"topic": "orders", "partition": 1, "to": 9})"));
  Resolved plan = resolve(file, five_nodes(), {});
  add_problems(plan, {.problem_count = 1, .problems = {{0, "no_such_topic", "no topic"}}});
  Names lines;
  for (const Problem& p : plan.problems) lines.push_back(cat(p.entry.value_or(99), ": ", p.detail));
  EXPECT_THAT(lines, ElementsAre(HasSubstr("0: node n1 has no disk /kafka"), "1: no topic",
                                 HasSubstr("2: broker id 9")));
}

TEST(ResolvePlan, AFileFromAnotherStateOrCluster_GetsNotices) {
  Layout layout = five_nodes();
  const PlanFile file =
      to_file({{{"orders", PartitionId(0)}, "n1"}, {{"orders", PartitionId(1)}, "n1"}}, layout);
  layout.topics[0].partitions[0].owner = "n1";
  EXPECT_THAT(resolve(file, layout, {}).notices, IsEmpty());
  layout.topics[0].partitions[1].owner = "n2";
  layout.cluster_id = "c2";
  EXPECT_THAT(resolve(file, layout, {}).notices,
              ElementsAre(HasSubstr("since the plan was made: orders/1"),
                          HasSubstr(R"(for the cluster "c1")")));
}

TEST(KafkaForm, AMoveOfAReplica_IsWrittenInItsParentsEntryAndMeansTheSame) {
  Layout layout = layout_of({"n0", "n1", "spare"});
  add_topic(layout, "orders", {"n0"});
  add_topic(layout, "copy", {"n1"}, "orders");
  const PlanFile ours = to_file({{{"copy", PartitionId(0)}, "spare"}}, layout);
  EXPECT_THAT(to_kafka_form(ours, layout, {}).notices,
              ElementsAre(HasSubstr("no broker id names spare")));
  const BrokerMap map{{"7", "spare"}};
  const std::string text = write_plan_file(to_kafka_form(ours, layout, map));
  EXPECT_THAT(
      text,
      HasSubstr(
          R"({"topic": "orders", "partition": 0, "replicas": [0, 7], "log_dirs": ["any", "any"]})"));
  EXPECT_THAT(described(resolve(parsed(text), layout, {map}).request.entries),
              ElementsAre("orders/0 n0", "copy/0 spare"));
}

// ---- generating

// Generates a plan and applies it to the layout.
Generated apply_generated(Layout& layout, const GenerateOptions& options) {
  auto plan = generate(layout, options);
  EXPECT_TRUE(plan) << plan.error().text();
  if (!plan) return {};
  for (const Placement& p : plan.value().placements) {
    std::ranges::find(layout.topics, p.partition.topic, &LayoutTopic::name)
        ->partitions[p.partition.partition.value()]
        .owner = p.to;
  }
  return std::move(plan).value();
}

// Returns the number of partitions on each member, or their bytes.
std::vector<std::uint64_t> loads(const Layout& layout, Balance by = Balance::count) {
  std::vector<std::uint64_t> out;
  for (const NodeCost& node : estimate_cost({}, layout).nodes) {
    out.push_back(by == Balance::count ? node.partitions_before : node.bytes_before);
  }
  return out;
}

TEST(GeneratePlan, AnyStart_EndsEvenWithTheFewestMovesAndCopiesApart) {
  auto next = [state = std::uint64_t{1}]() mutable {
    state = state * 6364136223846793005U + 1442695040888963407U;
    return state >> 33U;
  };
  for (int round = 0; round < 300; ++round) {
    const std::size_t nodes = 3 + next() % 5, used = 2 + next() % (nodes - 1);
    Names ids, owners, copies;
    for (std::size_t n = 0; n < nodes; ++n) ids.push_back(cat("n", n));
    for (std::size_t p = next() % 30; p < 30; ++p) {
      const std::size_t owner = next() % used;
      owners.push_back(ids[owner]);
      copies.push_back(ids[(owner + 1 + next() % (used - 1)) % used]);
    }
    Layout layout = layout_of(ids);
    add_topic(layout, "a", owners);
    add_topic(layout, "b", copies, "a");
    std::vector<std::uint64_t> before = loads(layout);
    std::ranges::sort(before, std::greater<>());
    const std::size_t total = 2 * owners.size();
    std::size_t fewest = 0;
    for (std::size_t n = 0; n < nodes; ++n) {
      fewest += before[n] - std::min(before[n], total / nodes + (n < total % nodes ? 1 : 0));
    }
    ASSERT_EQ(apply_generated(layout, {.topics = {"a"}}).placements.size(), fewest) << round;
    const auto [low, high] = std::ranges::minmax(loads(layout));
    ASSERT_LE(high - low, 1U) << round;
    for (std::size_t p = 0; p < owners.size(); ++p) {
      ASSERT_NE(layout.topics[0].partitions[p].owner, layout.topics[1].partitions[p].owner)
          << round;
    }
  }
}

TEST(GeneratePlan, ANewNode_GetsAShareOfEveryTopic) {
  Layout layout = layout_of({"n0", "n1", "n2"});
  for (const char* name : {"a", "b", "c", "d"}) add_topic(layout, name, {"n0", "n0", "n1"});
  std::set<std::string> topics;
  for (const Placement& p : apply_generated(layout, {.all = true}).placements)
    topics.insert(p.partition.topic);
  EXPECT_THAT(topics, ElementsAre("a", "b", "c", "d"));
}

TEST(GeneratePlan, Drain_PutsEachPartitionWhereItsTopicIsMissing) {
  Layout layout = layout_of({"n0", "n1", "n2"});
  add_topic(layout, "a", {"n0"});
  add_topic(layout, "b", {"n0", "n2"});
  add_topic(layout, "c", {"n1"});
  EXPECT_THAT(described(apply_generated(layout, {.drain = {"n0"}}).placements),
              ElementsAre("a/0 n2", "b/0 n1"));
}

TEST(GeneratePlan, EquallySpreadPlans_TheBytesDecide) {
  Layout layout = layout_of({"n0", "n1"});
  LayoutTopic& topic = add_topic(layout, "a", Names(4, "n0"));
  for (std::size_t p = 0; p < 4; ++p) topic.partitions[p].bytes = 10 * (p + 1);
  apply_generated(layout, {.all = true});
  EXPECT_THAT(loads(layout, Balance::bytes), ElementsAre(50, 50));
}

TEST(GeneratePlan, ByBytes_SpreadsTopicsWhosePartitionsAreAlike) {
  Layout layout = layout_of({"n0", "n1"});
  for (const char* name : {"a", "b", "c"}) add_topic(layout, name, {"n0", "n0"});
  apply_generated(layout, {.all = true, .by = Balance::bytes});
  for (const LayoutTopic& t : layout.topics)
    EXPECT_NE(t.partitions[0].owner, t.partitions[1].owner);
}

TEST(GeneratePlan, To_EmptiesTheOtherNodesOfTheSelectedTopicsOnly) {
  Layout layout = five_nodes();
  add_topic(layout, "other", {"n0"});
  apply_generated(layout, {.topics = {"orders"}, .to = {"n1", "n2"}});
  EXPECT_THAT(loads(layout), ElementsAre(1, 4, 4, 0, 0));
}

TEST(GeneratePlan, SomeNodesAreLeftOut_ThePartitionsInPlaceAreListedToo) {
  Layout layout = layout_of({"n0", "n1", "n2"});
  add_topic(layout, "a", {"n0", "n1", "n2"});
  add_topic(layout, "other", {"n0", "n1", "n2"});
  EXPECT_THAT(generate(layout, {.topics = {"a"}}).value().staying, IsEmpty());
  const Generated plan = generate(layout, {.topics = {"a"}, .to = {"n1", "n2"}}).value();
  EXPECT_EQ(plan.placements.size(), 1U);
  EXPECT_THAT(described(plan.staying), ElementsAre("a/1 n1", "a/2 n2"));
  EXPECT_THAT(estimate_cost({plan.placements}, layout).warnings,
              ElementsAre(HasSubstr("rebalancing will then move other partitions")));
  for (LayoutTopic& topic : layout.topics) {
    for (LayoutPartition& p : topic.partitions) p.pinned = true;
  }
  EXPECT_THAT(estimate_cost({plan.placements}, layout).warnings, IsEmpty());
}

TEST(ResolvePlan, ReplicatedTopic_GetsNoChildTopics) {
  Layout layout = layout_of({"n0", "n1", "n2", "n4"});
  add_topic(layout, "orders", Names(8, "n0")).replication_factor = 3;
  const Resolved plan = resolve(parsed(kKafka), layout, {.change_replicas = true});
  EXPECT_THAT(plan.request.replica_changes, IsEmpty());
  EXPECT_THAT(described(plan.request.entries), ElementsAre("orders/3 n1", "orders/7 n2:b"));
}

TEST(GeneratePlan, DrainAlone_MovesOnlyThatNodesPartitionsAndKeepsCopiesApart) {
  Layout layout = layout_of({"n0", "n1", "n2"});
  add_topic(layout, "a", {"n0", "n0"}).partitions[0].pinned = true;
  add_topic(layout, "b", {"n1", "n1"}, "a");
  add_topic(layout, "c", Names(6, "n2"));
  const Generated plan = apply_generated(layout, {.drain = {"n0"}});
  EXPECT_THAT(described(plan.placements), ElementsAre("a/0 n2", "a/1 n2"));
  EXPECT_THAT(plan.notices, ElementsAre("the plan moves pinned partitions: a/0"));
}

TEST(GeneratePlan, PinnedPartitions_StayUnlessAsked) {
  Layout layout = layout_of({"n0", "n1"});
  for (LayoutPartition& p : add_topic(layout, "a", {"n0", "n0"}).partitions) p.pinned = true;
  const Generated plan = apply_generated(layout, {.all = true});
  EXPECT_THAT(plan.placements, IsEmpty());
  EXPECT_THAT(plan.notices, ElementsAre(HasSubstr("--move-pinned: a/0 and a/1")));
  EXPECT_EQ(apply_generated(layout, {.all = true, .move_pinned = true}).placements.size(), 1U);
}

TEST(GeneratePlan, ByBytes_EvensOutSizesInsteadOfCounts) {
  Layout layout = layout_of({"n0", "n1"});
  LayoutTopic& topic = add_topic(layout, "a", {"n0", "n0", "n0", "n1", "n1", "n1"});
  const std::vector<std::uint64_t> sizes{600, 300, 240, 20, 20, 20};
  for (std::size_t p = 0; p < sizes.size(); ++p) topic.partitions[p].bytes = sizes[p] * kMiB;
  EXPECT_THAT(apply_generated(layout, {.all = true}).placements, IsEmpty());
  apply_generated(layout, {.all = true, .by = Balance::bytes});
  const auto [low, high] = std::ranges::minmax(loads(layout, Balance::bytes));
  EXPECT_LE(high - low, 30 * kMiB);
  topic.partitions[0].bytes.reset();
  EXPECT_THAT(error_of(generate(layout, {.all = true, .by = Balance::bytes})),
              HasSubstr("size of a/0"));
}

TEST(GeneratePlan, ADeadNode_NeitherGivesNorReceives) {
  Layout layout = five_nodes();
  layout.members[0].status = "dead";
  const Generated plan = apply_generated(layout, {.drain = {"n0"}});
  EXPECT_THAT(plan.placements, IsEmpty());
  EXPECT_THAT(plan.notices, ElementsAre(HasSubstr("owner is dead")));
  EXPECT_THAT(error_of(generate(layout, {.all = true, .to = {"n0"}})),
              HasSubstr("because it is dead"));
  EXPECT_THAT(error_of(generate(layout, {.topics = {"x"}})), HasSubstr(R"(no topic "x")"));
}

// ---- cost

Placement to_node(std::uint32_t partition, std::string node, std::string disk = {}) {
  return {{"orders", PartitionId(partition)}, std::move(node), std::move(disk)};
}

TEST(PlanCost, BytesAndTime_FollowTheSizesAndTheTighterLimit) {
  Layout layout = five_nodes();
  std::vector<LayoutPartition>& partitions = layout.topics[0].partitions;
  for (LayoutPartition& p : partitions) p.bytes = 1000 * kMiB;
  partitions[3].used = false;
  partitions[3].bytes = 0;
  PlanRequest request{
      {to_node(0, "n1"), to_node(1, "n0"), to_node(2, "n0", "b"), to_node(3, "n2")}};
  const Cost cost = estimate_cost(request, layout);
  ASSERT_EQ(cost.moves.size(), 3U);
  EXPECT_EQ(cost.moves[2].kind, MoveKind::reassign);
  EXPECT_EQ(cost.bytes, 2000 * kMiB);
  EXPECT_EQ(cost.nodes[0].bytes_after, 6000 * kMiB);
  EXPECT_EQ(cost.nodes[1].bytes_after, 1000 * kMiB);
  EXPECT_EQ(cost.seconds, 20U);
  request.max_bytes_per_second = 10 * kMiB;
  EXPECT_EQ(estimate_cost(request, layout).seconds, 200U);
  layout.throttle = 5 * kMiB;
  EXPECT_EQ(estimate_cost(request, layout).seconds, 400U);
}

TEST(PlanCost, WritesAboveAMovesShareOfTheRate_DoNotConvergeAndFreezeLonger) {
  Layout layout = five_nodes();
  LayoutPartition& busy = layout.topics[0].partitions[0];
  busy.bytes = 3000 * kMiB;
  busy.write_bytes_per_second = 20 * kMiB;
  PlanRequest request{.entries = {to_node(0, "n1")}, .max_bytes_per_second = 50 * kMiB};
  const Cost alone = estimate_cost(request, layout);
  EXPECT_EQ(alone.seconds, 100U);  // the gap closes at 30 MiB/s
  EXPECT_LT(alone.moves[0].freeze_ms, 100U);
  EXPECT_THAT(alone.warnings, IsEmpty());
  request.entries.insert(request.entries.end(), {to_node(1, "n2"), to_node(2, "n3")});
  const Cost shared = estimate_cost(request, layout);
  EXPECT_GT(shared.moves[0].freeze_ms, 30'000U);
  EXPECT_THAT(shared.warnings, ElementsAre(HasSubstr("1 move will not converge: orders/0")));
}

TEST(PlanCost, Space_IsCheckedForEachDiskAndBelowTheLimit) {
  Layout layout = layout_of({"n0"});
  add_topic(layout, "orders", {"n0"});
  for (LayoutDisk& disk : layout.members[0].disks) disk = {disk.id, disk.path, 10'000, 1500};
  const PlanRequest request{{to_node(0, "n0", "b")}};
  EXPECT_THAT(estimate_cost(request, layout).warnings, IsEmpty());
  layout.max_disk_percent = 90;
  EXPECT_THAT(estimate_cost(request, layout).warnings,
              ElementsAre(HasSubstr("does not fit on n0 (no room for orders/0)")));
}

TEST(PlanCost, UnknownSizesSharedNodesAndFullDisks_AreWarnedOf) {
  Layout layout = five_nodes();
  layout.topics[0].partitions[1].bytes.reset();
  add_topic(layout, "copy", Names(8, "n1"), "orders");
  for (LayoutDisk& disk : layout.members[1].disks) disk.total_bytes = disk.free_bytes = 100;
  EXPECT_THAT(
      estimate_cost({{to_node(0, "n1"), to_node(1, "n2")}}, layout).warnings,
      ElementsAre(HasSubstr("leaves out orders/1"), HasSubstr("two copies of orders/0 will"),
                  HasSubstr("does not fit on n1"), HasSubstr("counts uneven")));
}

}  // namespace
}  // namespace narad::plans
