#include "internal/cluster/metastore/command.h"

#include <gtest/gtest.h>

#include <fstream>
#include <sstream>

#include "internal/cluster/metastore/commands_for_test.h"
#include "internal/cluster/metastore/rules/apply.h"

namespace narad::metastore {
namespace {

std::vector<Command> one_of_each() {
  CreateTopic create;
  create.name = "orders";
  create.incarnation = Incarnation(0x0123456789abcdefu);
  create.partitions = 3;
  create.retention_ms = 604'800'000;
  create.visibility_timeout_ms = 30'000;
  create.max_in_flight_per_partition = 1024;
  create.max_acked_ahead_per_partition = 1024;
  create.created_at_s = 1'783'615'000;
  create.owner = "admin";
  create.schema = R"({"type":"object"})";
  CreateTopic plain = create;
  plain.owner.clear();
  plain.schema.reset();
  UpdateTopic pause;
  pause.name = "orders";
  pause.paused = true;
  StartRedrive chosen{"dead", Incarnation(2), {}};
  chosen.order.ids = chosen.order.missing_ids = {"0190abcd-0000-7000-8000-000000000001"};
  UpdateTopic update;
  update.name = "orders";
  update.incarnation = Incarnation(1);
  update.retention_ms = 0;
  update.partitions = 6;
  RegisterMember member{"narad-1", "127.0.0.1:7942", "127.0.0.1:7943",
                        "b0",      {"d1", "d2"},     UnixMillis(1'783'615'000'123)};
  const NewLink link{"bills", Incarnation(1),         0xab,
                     500,     {Offset(9), Offset(0)}, {RaftIndex(40), RaftIndex(0)}};
  CreateTopic replicated = plain;
  replicated.replication_factor = 3;
  replicated.min_in_sync = 2;
  UpdateTopic stricter = update;
  stricter.min_in_sync = 3;
  CreateTopic tiered = plain;
  tiered.local_retention_ms = 3'600'000;
  UpdateTopic untiered = update;
  untiered.local_retention_ms = 0;
  UpdateTopic handed_over = update;
  handed_over.owner = "svc";
  handed_over.retries = {.dead_letter_topic = "dead", .dead_letter_user = "admin"};
  const RemoteLog remote{
      RaftIndex(95), RaftIndex(70), Offset(10), Offset(500), 0xfedcba9876543210u, 2, 4096};
  const PartitionReplica one{"narad-1", "d1"}, two{"narad-2", "d3"};
  return {
      BootstrapCluster{"00000000000000ab"},
      create,
      plain,
      update,
      DeleteTopic{"orders", Incarnation(1)},
      PutSchema{"orders", Incarnation(1), 2, "{\"title\":\"\\u00e9 \xC3\xA9\"}"},
      AssignPartition{"orders", Incarnation(1), PartitionId(2), "narad-1", "d1"},
      MarkUsed{"orders", Incarnation(1), PartitionId(2), "narad-1", "d1"},
      member,
      Heartbeats{{"narad-1", "narad-2"}, UnixMillis(5)},
      MarkDead{"narad-1", RaftIndex(12)},
      SetDraining{"narad-1", true},
      SetDraining{"narad-2", true, true},
      Leaving{"narad-1", RaftIndex(13)},
      RemoveMember{"narad-1", RaftIndex(13), UnixMillis(1'783'615'000'456)},
      CreateUser{"svc",
                 kHash,
                 {{GrantAction::produce, {"orders-*", "bills"}}, {GrantAction::admin, {}}},
                 false,
                 UnixMillis(1'783'615'000'123)},
      CreateUser{"admin", kHash, {}, true, UnixMillis(5)},
      SetUserGrants{"svc", RaftIndex(9), {{GrantAction::consume, {"*"}}}, UnixMillis(6)},
      SetUserPassword{"svc", RaftIndex(10), kHash, UnixMillis(7)},
      DeleteUser{"svc", RaftIndex(11)},
      SetTarget{"orders", Incarnation(1), PartitionId(2), "narad-1", RaftIndex(0), "narad-2", "d3",
                "operator"},
      ArmFreeze{"orders", Incarnation(1), PartitionId(2), "narad-1", RaftIndex(40)},
      VoidFreeze{"orders", Incarnation(1), PartitionId(2), "narad-1", 3},
      CompleteMove{"orders", Incarnation(1), PartitionId(2), "narad-1", RaftIndex(40), 4},
      ForcePromote{"orders", Incarnation(1), PartitionId(2), "narad-1", RaftIndex(40),
                   RaftIndex(55), "source dead"},
      ClearTarget{"orders", Incarnation(1), PartitionId(2), "narad-2", RaftIndex(40), "aborted"},
      SetTarget{"orders", Incarnation(1), PartitionId(2), "narad-1", RaftIndex(7), "narad-2", "d3",
                "operator", UnixMillis(5), 4'000'000},
      SetMoveRate{50'000'000},
      SetMoveRate{},
      PauseMove{"orders", Incarnation(1), PartitionId(2), RaftIndex(40), true},
      PauseMoves{"narad-2", false},
      PauseMoves{"", true},
      HoldMember{"narad-2", 600'000, RaftIndex(13), UnixMillis(1'783'615'000'789)},
      ReleaseMember{"narad-2", RaftIndex(60)},
      ResetPartition{"orders", Incarnation(1), PartitionId(2), RaftIndex(70), RaftIndex(55), "b0",
                     "narad-2", "d3", LogId(0xfedcba9876543210u), "reset",
                     "reset by admin: owner_dead", UnixMillis(5)},
      MarkUsed{"orders", Incarnation(1), PartitionId(2), "narad-2", "d3",
               LogId(0xfedcba9876543210u)},
      AttachChild{"audit", Incarnation(2), link},
      CreateChild{plain, link, true, {"narad-2", ""}},
      DetachChild{"audit", Incarnation(2), "00000000000000ab"},
      SetDiskDraining{"narad-1", "d2", true},
      SetMoveRate{{}, true},
      RecordPlanPart{{1, 2, 3, 1, 4096, "admin"},
                     0,
                     {{"orders", Incarnation(1), PartitionId(2), "narad-2", "d3"}},
                     UnixMillis(5)},
      QueuePlanPart{RaftIndex(80), 0, UnixMillis(5)},
      StartPlanEntry{RaftIndex(80), 0, "narad-1", RaftIndex(0), "d3", UnixMillis(5)},
      EndPlanEntries{RaftIndex(80), {0, 1}, "full", UnixMillis(5)},
      CancelPlan{RaftIndex(80), "cancelled", UnixMillis(5)},
      SetPlanRate{RaftIndex(80), 8192},
      SetPins{"orders", Incarnation(1), {2}, true},
      replicated,
      stricter,
      ChangeReplicas{{{"orders",
                       Incarnation(1),
                       PartitionId(2),
                       RaftIndex(90),
                       two,
                       {one, two},
                       {two},
                       true}}},
      PromoteReplica{"orders", Incarnation(1), PartitionId(2), RaftIndex(90), "narad-2"},
      SetStoreId{0xab},
      tiered,
      untiered,
      SetRemoteLog{"orders", Incarnation(1), PartitionId(2), RaftIndex(90), 604'800'000, remote},
      ResetPartition{"orders", Incarnation(1), PartitionId(2), RaftIndex(70), RaftIndex(55), "b0",
                     "narad-2", "d3", LogId(1), "reset", "lost", UnixMillis(5), true},
      ForgetObjects{"orders@0000000000000001"},
      AddAccessKey{"svc", RaftIndex(9), {"NKIA1", "5eed", "c0de", UnixMillis(5)}},
      RemoveAccessKey{"svc", "NKIA1"},
      StartExpiry{UnixMillis(5)},
      AttachChild{"audit", Incarnation(2), link, "00000000000000aa"},
      handed_over,
      PulseStore{4, 5, 0xab, true, "second_writer"},
      ClaimStore{0xab, 0xcd},
      AdoptTopic{tiered,
                 {remote,
                  {.fork_from = Offset(3), .fork_to = Offset(9), .fork_released = true},
                  {.acked = Offset(7)}}},
      pause,
      chosen,
      RememberDeletion{Incarnation(1), "0190abcd-0000-7000-8000-000000000001", UnixMillis(5)}};
}

TEST(Command, Encoding_RoundTrips) {
  for (const Command& command : one_of_each()) {
    const std::string text = encode(command);
    const Command back = decode_command(text);
    EXPECT_EQ(back.index(), command.index()) << text;
    EXPECT_EQ(encode(back), text);
  }
}

TEST(Command, GoldenFile_IsWhatWeWriteAndRead) {
  std::ifstream file("testdata/metastore/commands.ndjson");
  ASSERT_TRUE(file) << "run in the source root";
  std::vector<std::string> lines;
  for (std::string line; std::getline(file, line);) lines.push_back(line);
  const auto commands = one_of_each();
  ASSERT_EQ(lines.size(), commands.size());
  for (std::size_t i = 0; i < lines.size(); ++i) EXPECT_EQ(encode(commands[i]), lines[i]);
}

TEST(Command, UnknownOpVersionOrField_DecodesToUnsupported) {
  struct Case {
    std::string_view text;
    std::string_view op;
    std::int64_t version;
  };
  for (const Case& c : std::initializer_list<Case>{
           {"", "", 0},
           {"null", "", 0},
           {"[1,2]", "", 0},
           {"{\"v\":1", "", 0},
           {R"({"v":1,"op":7})", "", 1},
           {R"({"v":1,"op":"explode"})", "explode", 1},
           {R"({"v":2,"op":"mark_dead","id":"a","stamp":3})", "mark_dead", 2},
           {R"({"op":"mark_dead","id":"a","stamp":3})", "mark_dead", 0},
           {R"({"v":1,"op":"mark_dead","id":"a","stamp":3,"more":1})", "mark_dead", 1},
           {R"({"v":1,"op":"mark_dead","id":"a"})", "mark_dead", 1},
           {R"({"v":1,"op":"mark_dead","id":"a","stamp":-3})", "mark_dead", 1},
           {R"({"v":1,"op":"mark_dead","id":"a","stamp":3.5})", "mark_dead", 1},
           {R"({"v":1,"op":"set_user_grants","username":"a","version":1,"now_ms":1,)"
            R"("grants":[{"action":"fly","patterns":[]}]})",
            "set_user_grants", 1},
           {R"({"v":1,"op":"set_user_grants","username":"a","version":1,"now_ms":1,)"
            R"("grants":[{"action":"produce"}]})",
            "set_user_grants", 1},
           {R"({"v":1,"op":"set_user_grants","username":"a","version":1,"now_ms":1,)"
            R"("grants":[{"action":"produce","patterns":["a"],"more":1}]})",
            "set_user_grants", 1},
           {R"({"v":1,"op":"delete_topic","name":"a","incarnation":"12"})", "delete_topic", 1}}) {
    const Command command = decode_command(c.text);
    ASSERT_TRUE(std::holds_alternative<Unsupported>(command)) << c.text;
    EXPECT_EQ(std::get<Unsupported>(command).op, c.op) << c.text;
    EXPECT_EQ(std::get<Unsupported>(command).version, c.version) << c.text;
    State state;
    const CommandResult result = apply(state, RaftIndex(1), command);
    EXPECT_EQ(result.code, ResultCode::unsupported) << c.text;
    EXPECT_EQ(state.applied, RaftIndex(1));
  }
}

TEST(CommandResult, Refusals_BecomeErrorsOfTheirKind) {
  const auto code = [](ResultCode c) { return to_error({c, "why", {}}).code(); };
  EXPECT_EQ(code(ResultCode::invalid), Errc::invalid_argument);
  EXPECT_EQ(code(ResultCode::not_found), Errc::not_found);
  EXPECT_EQ(code(ResultCode::exists), Errc::exists);
  EXPECT_EQ(code(ResultCode::conflict), Errc::conflict);
  EXPECT_EQ(code(ResultCode::unsupported), Errc::internal);
}

}  // namespace
}  // namespace narad::metastore
