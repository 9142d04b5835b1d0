// Backups and restores on whole nodes, through HTTP from a fourth machine. A test can hold up the
// command before one of its requests, and change the cluster meanwhile.
#include "internal/operations/backup/backup.h"

#include "internal/operations/backup/restore.h"
#include "internal/testing/nodetest/straggler_for_test.h"
#include "pkg/client/client.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

class LiveBackup : public Stragglers {
 protected:
  struct Operator {
    explicit Operator(Env& env) : client(env, "http://n1:7942", "", ""), tasks(env) {}
    Client client;
    TaskGroup tasks;
  };

  void begin_backups() {
    options.serve_http = true;
    configure = [](Config& config) { config.security.enabled = false; };
    begin_freeing(3);
    machine_.boot([](Env& env) { return std::make_shared<Operator>(env); });
  }

  // Runs `action` once, before the first request whose target has the text.
  void before(std::string part, std::function<void()> action) {
    hooks_.emplace_back(std::move(part), std::move(action));
  }
  Task<Result<std::string>> send_request(backup::Request request) {
    const auto waits = [&] {
      return !hooks_.empty() && request.target.find(hooks_.front().first) != std::string::npos;
    };
    while (waits()) {
      is_held_ = true;
      co_await sleep_for(machine_.env(), 10ms);
    }
    if (request.body.size() > batch_bytes_max && request.target.find(":batch") != std::string::npos)
      co_return Error(Errc::too_large, "too large");
    if (std::optional<Result<std::string>> response = co_await intercept(request))
      co_return std::move(*response);
    NARAD_CO_TRY(client::Answer answer,
                 co_await machine_.component<Operator>().client.call(
                     request.method, request.target, request.body, request.content_type));
    co_return std::move(answer.body);
  }
  Task<std::optional<Result<std::string>>> intercept(const backup::Request& request) {
    if (request.target.find(":batch") == std::string::npos || !outage) co_return std::nullopt;
    const Outage now = *std::exchange(outage, std::nullopt);
    if (now.stores) {
      (void)co_await machine_.component<Operator>().client.call(request.method, request.target,
                                                                request.body, request.content_type);
    }
    co_await sleep_for(machine_.env(), now.length);
    co_return Result<std::string>(Error(Errc::unknown_outcome, "no response"));
  }
  template <class T>
  T run(Task<T> task) {
    const auto out = std::make_shared<std::optional<T>>();
    machine_.component<Operator>().tasks.spawn("command", keep(std::move(task), out));
    while (c.sim.run_until([&] { return out->has_value() || is_held_; }, 10min) && !*out) {
      hooks_.front().second();
      hooks_.pop_front();
      is_held_ = false;
    }
    EXPECT_TRUE(hooks_.empty());
    return std::move(out->value());
  }
  backup::Context new_context() {
    return {machine_.env(), std::bind_front(&LiveBackup::send_request, this), 20s};
  }
  Result<std::string> call(http::Method method, std::string target, std::string body = {},
                           std::string type = {}) {
    return run(send_request({method, std::move(target), std::move(body), std::move(type)}));
  }

  backup::BackupReport back_up(backup::BackupOptions how = {}) {
    file.clear();
    backup::Context context = new_context();
    const auto append = [this](std::string_view text) -> Result<void> {
      file += text;
      return ok();
    };
    return run(backup::take_backup(context, std::move(how), append)).value();
  }
  // The command is killed instead of storing its progress for the `fatal_save`th time.
  Result<backup::RestoreReport> restore(backup::RestoreOptions how = {}, int fatal_save = 0) {
    backup::Context context = new_context();
    const backup::Input input = [this](std::span<std::byte> buffer, std::uint64_t at) {
      return Result<std::size_t>(
          file.copy(reinterpret_cast<char*>(buffer.data()), buffer.size(), at));
    };
    NARAD_TRY(const backup::Contents contents, backup::read_contents(context, input, file.size()));
    backup::Restore command(context, contents, input, std::move(how));
    NARAD_TRY(run(command.prepare(stored)));
    at_the_prompt();
    NARAD_TRY(auto report, run(command.run([&](const backup::RestoreProgress& now) -> Result<void> {
                if (--fatal_save == 0) return Error(Errc::cancelled, "killed");
                stored = backup::decode_progress(encode_progress(now)).value();
                return ok();
              })));
    stored.reset();
    return report;
  }

  Topic topic(const std::string& name) { return c.broker(1).view()->topics.get(name)->topic; }
  Topic create(const std::string& name, std::string_view members = R"("partitions":1)") {
    EXPECT_TRUE(
        call(http::Method::post, "/v1/topics", cat(R"({"name":")", name, "\",", members, '}')));
    return topic(name);
  }
  void remove(std::initializer_list<const char*> names) {
    for (const char* name : names)
      ASSERT_TRUE(call(http::Method::delete_, cat("/v1/topics/", name, "?accept_loss=1")));
  }
  // The numbers at the start of the payloads.
  std::vector<int> backlog_of(const std::string& name) {
    std::vector<int> all;
    for (const auto& [partition, found] : peek(topic(name), {.from = {}, .limit = 1000}).messages)
      all.push_back(std::stoi(found.record.payload));
    return all;
  }
  // A worker sends a follow-up job, and then acks.
  void hand_on(const Topic& from, const Topic& to) {
    for (const api::LeasedMessage& job : take(from)) {
      ASSERT_TRUE(
          c.on(3, c.broker(3).produce(message_for(to, PartitionId(0), job.record.payload))));
      ASSERT_TRUE(settle(from, job, SettleMode::ack));
    }
  }

  std::function<void()> at_the_prompt = [] {};
  std::string file;
  std::size_t batch_bytes_max = SIZE_MAX;
  std::optional<backup::RestoreProgress> stored;
  struct Outage {
    Nanos length;
    bool stores;
  };
  std::optional<Outage> outage;  // the next batch gets no response

 private:
  sim::Machine machine_{c.sim, c.net, 3, "operator"};
  std::deque<std::pair<std::string, std::function<void()>>> hooks_;
  bool is_held_ = false;
};

TEST_F(LiveBackup, JobThatMovesBeforeAnyRequest_IsInTheFile) {
  begin_backups();
  for (const char* step :
       {"orders/positions", "next/positions", "next/ends", "orders/ends", "/records"}) {
    SCOPED_TRACE(step);
    const Topic next = create("next");
    parent = topic("orders");
    produced = 7;
    accept(parent, 1);
    before(step, [&] { hand_on(parent, next); });
    ASSERT_TRUE(back_up().is_finished);
    remove({"orders", "next"});
    ASSERT_TRUE(restore());
    EXPECT_GE(backlog_of("orders").size() + backlog_of("next").size(), 1U);
    remove({"orders", "next"});
    create("orders");
  }
}

TEST_F(LiveBackup, JobThatMovesAndIsFreedBeforeItIsRead_IsFoundByAnotherRound) {
  begin_backups();
  const Topic next = create("next");
  produce(1);
  before("/records", [&] {
    hand_on(parent, next);
    leave_behind();
  });
  EXPECT_EQ(back_up().rounds, 2);
  remove({"orders", "next"});
  ASSERT_TRUE(restore());
  EXPECT_THAT(backlog_of("next"), ElementsAre(0));
  EXPECT_THAT(backlog_of("orders"), ElementsAre());
}

TEST_F(LiveBackup, MessageInAStalledWal_MakesItIncomplete) {
  begin_backups();
  create("next");
  produce(1);
  c.machine(2).kill(sim::Machine::Kill::power_cut);
  const backup::BackupReport report = back_up({{"next"}});
  EXPECT_FALSE(report.is_finished);
  EXPECT_THAT(report.catalog.missing, ::testing::Contains(HasSubstr("WAL of node n2")));
  EXPECT_THAT(restore().error().text(), HasSubstr("lacks its last line"));
  EXPECT_TRUE(back_up({.patterns = {}, .partial = true}).is_finished);
  EXPECT_THAT(file, ::testing::AllOf(HasSubstr(R"("complete":false)"), HasSubstr("orders/0")));
}

TEST_F(LiveBackup, OneOfThreeNodesIsDown_IsComplete) {
  begin_backups();
  remove({"orders"});
  const Topic jobs = create("jobs", R"("partitions":1,"replication_factor":3)");
  c.sim.run_for(5s);
  std::size_t sent = 0;
  for (const bool is_orderly : {true, false}) {
    SCOPED_TRACE(is_orderly);
    ASSERT_TRUE(c.on(3, c.broker(3).produce(message_for(jobs, PartitionId(0), cat(sent++)))));
    restart(3, is_orderly, [&] {
      const backup::BackupReport report = back_up();
      EXPECT_TRUE(report.is_finished) << ::testing::PrintToString(report.catalog.missing);
      EXPECT_GE(report.catalog.records, sent);
    });
    c.sim.run_for(30s);
  }
}

TEST_F(LiveBackup, Stragglers_AreSavedOnceThroughAMoveAndAFailover) {
  begin_backups();
  replicate();
  fail_one();
  leave_behind();
  const int second = produced;
  fail_one();
  leave_behind();
  before("/ends", [&] { ASSERT_TRUE(move_to(c, parent, 3)); });
  before("/records", [&] { lose_owner(); });
  const backup::BackupReport report = back_up();
  EXPECT_EQ(report.rounds, 1);
  EXPECT_EQ(report.catalog.records, 2U);
  ASSERT_TRUE(call(http::Method::post, "/v1/topics/orders/purge?partial=true"));
  ASSERT_TRUE(restore({.patterns = {}, .append = true}));
  c.sim.run_for(2s);
  EXPECT_THAT(backlog_of("orders"), ElementsAre(0, second));
}

TEST_F(LiveBackup, UnreadableRecord_IsNamed) {
  begin_backups();
  fill(3);
  restart(2, true, [&] { damage_first_segment(2); });
  const backup::BackupReport report = back_up();
  EXPECT_FALSE(report.is_finished);
  EXPECT_THAT(report.catalog.missing, ElementsAre(HasSubstr("cannot be read")));
}

TEST_F(LiveBackup, PromotionMeanwhile_MakesItIncomplete) {
  begin_backups();
  replicate();
  produce(1);
  before("/records", [&] {
    c.machine(2).kill(sim::Machine::Kill::power_cut);
    promote_third_node();
  });
  EXPECT_THAT(back_up().catalog.missing, ElementsAre(HasSubstr("reset or promoted")));
}

TEST_F(LiveBackup, TopicThatIsDeletedMeanwhile_IsNamedAndNoLinkToItStays) {
  begin_backups();
  create_child("now");
  produce(1);
  catch_up();
  before("/records", [&] {
    ASSERT_TRUE(c.on(1, c.broker(1).delete_topic("now")));
    c.sim.run_for(1s);
  });
  EXPECT_THAT(back_up().catalog.deleted, ElementsAre("now"));
  remove({"orders"});
  EXPECT_EQ(restore().value().messages, 1U);
}

TEST_F(LiveBackup, JobWhoseTopicIsDeletedAfterItMoved_IsFoundByAnotherRound) {
  begin_backups();
  const Topic next = create("next");
  produce(1);
  before("/records", [&] {
    hand_on(parent, next);
    ASSERT_TRUE(c.on(1, c.broker(1).delete_topic("orders")));
    c.sim.run_for(1s);
  });
  EXPECT_EQ(back_up().rounds, 2);
  remove({"next"});
  ASSERT_TRUE(restore());
  EXPECT_THAT(backlog_of("next"), ElementsAre(0));
}

TEST_F(LiveBackup, TemporaryTopicsAreDeletedInEveryRound_TheThirdRoundIsTheLast) {
  begin_backups();
  produce(1);
  create("replies-0");
  for (int round = 0; round < 3; ++round) {
    before(cat("replies-", round, "/ends"), [this, round] {
      ASSERT_TRUE(c.on(1, c.broker(1).create_topic(topic_spec(cat("replies-", round + 1), 1))));
      ASSERT_TRUE(c.on(1, c.broker(1).delete_topic(cat("replies-", round))));
      c.sim.run_for(1s);
    });
  }
  const backup::BackupReport report = back_up();
  EXPECT_TRUE(report.is_finished);
  EXPECT_EQ(report.rounds, 3);
  remove({"orders"});
  EXPECT_EQ(restore().value().messages, 1U);
}

TEST_F(LiveBackup, SavedJobMovesAndItsTopicIsDeletedInTheThirdRound_AFourthRoundFindsIt) {
  begin_backups();
  const Topic next = create("next");
  produce(1);
  create("replies-0");
  create("replies-1");
  for (int round = 0; round < 2; ++round) {
    before(cat("replies-", round, "/ends"), [this, round] {
      ASSERT_TRUE(c.on(1, c.broker(1).delete_topic(cat("replies-", round))));
      c.sim.run_for(1s);
    });
    before("/export", [] {});
  }
  before("orders/ends", [&] {
    c.sim.run_for(1s);  // the end of the other topic is read meanwhile
    hand_on(parent, next);
    ASSERT_TRUE(c.on(1, c.broker(1).delete_topic("orders")));
    c.sim.run_for(1s);
  });
  EXPECT_EQ(back_up().rounds, 4);
  remove({"next"});
  ASSERT_TRUE(restore());
  EXPECT_THAT(backlog_of("next"), ElementsAre(0));
}

TEST_F(LiveBackup, CopiesThatAnOrderedChildGetsMeanwhile_AreRestoredOnceAndInOrder) {
  begin_backups();
  remove({"orders"});
  const Topic source = create("a", R"("partitions":1,"ordered":true)");
  create("b", R"("partitions":1,"ordered":true,"parent":"a")");
  int sent = 0;
  MessageIdSource ids(3, 4);
  const auto send = [&] {
    Message message = *message_for(source, PartitionId(0), cat(++sent));
    message.key = "k";
    message.id = ids.next(UnixMillis(1));
    ASSERT_TRUE(c.on(3, c.broker(3).send({std::make_shared<const Message>(std::move(message))})));
    c.sim.run_for(3s);
  };
  send();
  before("b/ends", send);
  before("a/ends", send);
  ASSERT_TRUE(back_up().is_finished);
  remove({"b", "a"});
  ASSERT_TRUE(restore());
  EXPECT_THAT(backlog_of("b"), ElementsAre(1, 2, 3));
}

TEST_F(LiveBackup, OriginThatARedriveDoesNotTrust_IsNotTrustedAfterARestore) {
  begin_backups();
  create("dead");
  const auto send = [&](int value) {
    ASSERT_TRUE(call(
        http::Method::post, "/v1/topics/dead/produce:batch",
        cat(R"({"value":)", value, R"(,"dead_letter":{"topic":"source","reason":"rejected"}})"),
        "application/x-ndjson"));
  };
  send(1);
  create("source");
  send(2);
  ASSERT_TRUE(back_up().is_finished);
  remove({"orders", "dead", "source"});
  ASSERT_TRUE(restore());
  std::vector<Incarnation> origins;
  for (const auto& [partition, found] : peek(topic("dead"), {.from = {}, .limit = 10}).messages)
    origins.push_back(decode_attributes(found.record.attributes).origins.at(0).incarnation);
  EXPECT_THAT(origins, ElementsAre(Incarnation(0), topic("source").incarnation));
}

TEST_F(LiveBackup, TopicThatIsCreatedAfterThePlan_IsNotChanged) {
  begin_backups();
  ASSERT_TRUE(back_up().is_finished);
  const std::function<void()> create_again = [&] {
    metastore::TopicSpec spec = topic_spec("orders", 1);
    spec.visibility_timeout_ms = 77'000;
    ASSERT_TRUE(c.on(1, c.broker(1).create_topic(std::move(spec))));
  };
  for (const bool is_late : {false, true}) {
    remove({"orders"});
    at_the_prompt = [&] { is_late ? before("/import", create_again) : create_again(); };
    EXPECT_THAT(restore().error().text(), HasSubstr(is_late ? "is not paused" : "exists already"));
    EXPECT_EQ(topic("orders").visibility_timeout_ms, 77'000);
  }
}

TEST_F(LiveBackup, DeletedDeadLetterTopic_IsNoted) {
  begin_backups();
  create("dead");
  create("jobs", R"("max_deliveries":3,"dead_letter_topic":"dead")");
  remove({"dead"});
  EXPECT_THAT(back_up().notes, ElementsAre(HasSubstr("edit jobs --dead-letter-topic dead")));
}

TEST_F(LiveBackup, BatchAboveTheClustersLimit_IsSplit) {
  begin_backups();
  produce(5);
  ASSERT_TRUE(back_up().is_finished);
  remove({"orders"});
  batch_bytes_max = 1;
  EXPECT_THAT(restore().error().text(), HasSubstr("raise http.max_batch_bytes"));
  batch_bytes_max = file.find('\n', file.find("\"message\"")) - file.find("\"message\"") + 100;
  ASSERT_TRUE(restore());
  EXPECT_THAT(backlog_of("orders"), ElementsAre(0, 1, 2, 3, 4));
}

TEST_F(LiveBackup, ContinuationAfterTheWindow_RepeatsNoOrderedBatchUnasked) {
  begin_backups();
  remove({"orders"});
  create("fifo", R"("partitions":1,"ordered":true)");
  ASSERT_TRUE(call(http::Method::post, "/v1/topics/fifo/produce?key=k", "1"));
  ASSERT_TRUE(back_up().is_finished);
  remove({"fifo"});
  ASSERT_FALSE(restore({}, 3));  // after the batch
  c.sim.run_for(6min);
  EXPECT_THAT(restore().error().text(), HasSubstr("--allow-repeats"));
  EXPECT_THAT(backlog_of("fifo"), ElementsAre(1));
  EXPECT_THAT(restore({.patterns = {}, .allows_repeats = true}).value().notes,
              ElementsAre(HasSubstr("has got other messages")));

  remove({"fifo"});
  batch_bytes_max = 1;
  ASSERT_FALSE(restore());  // before it
  batch_bytes_max = SIZE_MAX;
  c.sim.run_for(6min);
  EXPECT_THAT(restore().value().notes, ElementsAre());
  EXPECT_THAT(backlog_of("fifo"), ElementsAre(1));
}

TEST_F(LiveBackup, RetryAfterTheWindow_RepeatsNoOrderedBatchUnasked) {
  begin_backups();
  remove({"orders"});
  create("fifo", R"("partitions":1,"ordered":true)");
  ASSERT_TRUE(call(http::Method::post, "/v1/topics/fifo/produce?key=k", "1"));
  ASSERT_TRUE(back_up().is_finished);
  for (const Outage next : {Outage{1s, true}, {6min, false}, {6min, true}}) {
    remove({"fifo"});
    outage = next;
    const Result<backup::RestoreReport> done = restore();
    if (next.stores && next.length == 6min) {
      ASSERT_FALSE(done);
      EXPECT_THAT(done.error().text(), HasSubstr("--allow-repeats"));
    } else {
      EXPECT_EQ(done.value().possibly_repeated, 0U);
    }
    EXPECT_THAT(backlog_of("fifo"), ElementsAre(1));
  }
  EXPECT_EQ(restore({.patterns = {}, .allows_repeats = true}).value().possibly_repeated, 1U);
}

TEST_F(LiveBackup, RequestThatIsStillInAWal_HoldsBackTheNext) {
  begin_backups();
  produce(3);
  ASSERT_TRUE(back_up().is_finished);
  ASSERT_TRUE(call(http::Method::post, "/v1/topics/orders/purge"));
  batch_bytes_max = file.find('\n', file.find("\"message\"")) - file.find("\"message\"") + 30;
  const auto lose_only_copy = [&] { c.machine(2).kill(sim::Machine::Kill::power_cut); };
  at_the_prompt = [&] { before(":batch", lose_only_copy); };
  const Result<backup::RestoreReport> done = restore({.patterns = {}, .append = true});
  ASSERT_FALSE(done);
  EXPECT_THAT(done.error().text(), HasSubstr("have not reached their partitions"));
}

TEST_F(LiveBackup, NodeThatIsDownAndOwnsNothing_DoesNotStopARestore) {
  begin_backups();
  produce(3);
  ASSERT_TRUE(back_up().is_finished);
  ASSERT_TRUE(call(http::Method::post, "/v1/topics/orders/purge"));
  batch_bytes_max = file.find('\n', file.find("\"message\"")) - file.find("\"message\"") + 30;
  c.machine(3).kill(sim::Machine::Kill::power_cut);
  c.sim.run_for(1min);
  ASSERT_TRUE(restore({.patterns = {}, .append = true}));
  EXPECT_THAT(backlog_of("orders"), ElementsAre(0, 1, 2));
}

TEST_F(LiveBackup, RestoreThatIsKilledAtAnyStep_ReportsAllNotes) {
  begin_backups();
  ASSERT_TRUE(call(http::Method::patch, "/v1/topics/orders", R"({"paused":true})"));
  ASSERT_TRUE(call(http::Method::post, "/v1/cluster/import", R"({"users":[{"username":"app"}]})"));
  ASSERT_TRUE(back_up({.patterns = {}, .secrets = backup::Secrets::left_out}).is_finished);
  for (int fatal_save = 1; fatal_save <= 4; ++fatal_save) {
    remove({"orders"});
    ASSERT_TRUE(call(http::Method::delete_, "/v1/users/app"));
    ASSERT_FALSE(restore({.patterns = {}, .paused = true}, fatal_save));
    EXPECT_THAT(restore({.patterns = {}, .paused = true}).value().notes,
                ::testing::IsSupersetOf(
                    {HasSubstr("app has no password"), HasSubstr("as it was in the backup")}))
        << fatal_save;
  }
}

TEST_F(LiveBackup, CopiesThatChildrenLack_GoOnlyToThemWithTheirDelay) {
  begin_backups();
  create_child("now");
  create_child("later", 600'000);
  produce(3);
  ack_all();
  produce(1);
  c.sim.run_for(5min);
  ASSERT_TRUE(back_up({{"later"}}).is_finished);
  remove({"now", "later", "orders"});
  ASSERT_TRUE(restore());
  c.sim.run_for(4min);
  EXPECT_THAT(call(http::Method::get, "/v1/topics/orders/children").value(),
              ::testing::Not(::testing::ContainsRegex(R"("lag_messages":[1-9])")));
  EXPECT_TRUE(take(topic("later")).empty());
  c.sim.run_for(90s);
  EXPECT_EQ(take(topic("later")).size(), 4U);
  c.sim.run_for(8min);
  EXPECT_THAT(backlog_of("orders"), ElementsAre(3));
  EXPECT_THAT(backlog_of("now"), ElementsAre(0, 1, 2, 3));
  EXPECT_THAT(backlog_of("later"), ElementsAre(0, 1, 2, 3));
}

TEST_F(LiveBackup, RestoreThatIsKilledAtAnyStep_ContinuesAndKeepsTheOrder) {
  begin_backups();
  remove({"orders"});
  create("fifo", R"("partitions":1,"ordered":true,"max_backlog_messages":2)");
  ASSERT_TRUE(
      call(http::Method::post, "/v1/topics/fifo/produce:batch",
           "{\"key\":\"k\",\"value\":1}\n{\"key\":\"k\",\"value\":2}\n{\"key\":\"k\",\"value\":3}",
           "application/x-ndjson"));
  ASSERT_TRUE(back_up().is_finished);
  EXPECT_THAT(restore({.patterns = {}, .append = true}).error().text(), HasSubstr("has a backlog"));
  for (int fatal_save = 1;; ++fatal_save) {
    remove({"fifo"});
    const bool is_whole = restore({}, fatal_save).has_value();
    EXPECT_TRUE(is_whole || restore());
    EXPECT_THAT(backlog_of("fifo"), ElementsAre(1, 2, 3)) << fatal_save;
    EXPECT_FALSE(topic("fifo").paused);
    if (is_whole) break;
  }
  // The window has the ids of the last restore.
  ASSERT_TRUE(call(http::Method::post, "/v1/topics/fifo/purge"));
  ASSERT_TRUE(restore({.patterns = {}, .append = true}));
  EXPECT_THAT(backlog_of("fifo"), ElementsAre(1, 2, 3));
}

TEST_F(LiveBackup, ProgressOfATopicThatWasReplaced_IsRefused) {
  begin_backups();
  produce(1);
  ASSERT_TRUE(back_up().is_finished);
  remove({"orders"});
  ASSERT_FALSE(restore({}, 4));
  EXPECT_THAT(restore({{"orders"}}).error().text(), HasSubstr("began with no options"));
  remove({"orders"});
  create("orders");
  EXPECT_THAT(restore().error().text(), HasSubstr("was deleted since"));
}

}  // namespace
}  // namespace narad::node
