#include "internal/security/security.h"

#include <gtest/gtest.h>

#include "internal/security/credentials.h"
#include "internal/security/password.h"
#include "internal/security/rights.h"
#include "internal/security/test_proposer.h"
#include "pkg/base/text.h"
#include "pkg/sim/solo.h"

namespace narad::security {
namespace {

Task<void> pass(Env& env, Nanos delay) { co_await sleep_for(env, delay); }

struct World {
  sim::Solo solo;
  TestProposer proposer{solo.env()};
  std::unique_ptr<Security> security;

  ~World() {
    if (security) solo.run([this](Env&) { return security->stop(); });
  }
  Result<void> start(Options options = {}) {
    security = std::make_unique<Security>(solo.env(), proposer, std::move(options));
    return solo.run([this](Env&) { return security->start(); });
  }
  void wait(Nanos delay) {
    solo.run([delay](Env& env) { return pass(env, delay); });
  }
  void add_user(std::string name, std::vector<Grant> grants = {}) {
    proposer.apply(metastore::CreateUser{
        std::move(name), std::string(kDummyHash), std::move(grants), false, {}});
  }
  bool administers(std::string_view name, std::string_view password) {
    const metastore::UserPtr user = proposer.view()->users.get(name);
    return user && is_admin(user) && verify_password(password, user->password_hash).value();
  }
  const User* root() { return proposer.view()->users.find("admin"); }
};

Options with_password(std::string password) {
  Options options;
  options.admin_password = std::move(password);
  return options;
}

Result<NewAccessKey> add_key_of_app(World& w) {
  w.add_user("app");
  return w.solo.run(
      [&w](Env&) { return w.security->add_access_key(w.proposer.view()->users.get("app")); });
}

TEST(MasterSecret, ClusterWithoutOne_CreatesNoKey) {
  World w;
  ASSERT_TRUE(w.start());
  EXPECT_EQ(add_key_of_app(w).error().code(), Errc::conflict);
  EXPECT_TRUE(w.proposer.view()->users.find("app")->access_keys.empty());
}

TEST(MasterSecret, SingleNode_GeneratesOneAndReadsItAfterARestart) {
  World w;
  Options options;
  options.generated_secret_file = "/access-key-secret";
  ASSERT_TRUE(w.start(options));
  const AccessKey key = add_key_of_app(w).value().stored;
  EXPECT_EQ(AccessKeys("").master_secret_of(key), "other");
  w.solo.run([&w](Env&) { return w.security->stop(); });
  ASSERT_TRUE(w.start(options));
  EXPECT_EQ(w.security->access_keys().master_secret_of(key), "current");
}

TEST(MasterSecret, FileThatCannotBeWritten_CreatesNoKey) {
  World w;
  Options options;
  options.generated_secret_file = "/missing/access-key-secret";
  ASSERT_TRUE(w.start(options));
  EXPECT_EQ(add_key_of_app(w).error().code(), Errc::not_found);
  EXPECT_FALSE(w.security->access_keys().has_master_secret());
  EXPECT_TRUE(w.proposer.view()->users.find("app")->access_keys.empty());
}

TEST(Seeding, NoUser_MakesRootWithTheGivenPassword) {
  World w;
  ASSERT_TRUE(w.start(with_password("given")));
  w.wait(std::chrono::seconds(1));
  ASSERT_NE(w.root(), nullptr);
  EXPECT_TRUE(w.root()->root);
  EXPECT_TRUE(verify_password("given", w.root()->password_hash).value());
  EXPECT_EQ(w.solo.machine.log().count("first user made; its password is shown this once"), 0u);
  EXPECT_EQ(w.proposer.proposals, 1u);
}

TEST(Seeding, NoPasswordGiven_ShowsARandomOneOnce) {
  World w;
  ASSERT_TRUE(w.start());
  w.wait(std::chrono::seconds(10));
  ASSERT_NE(w.root(), nullptr);
  const char* message = "first user made; its password is shown this once";
  EXPECT_EQ(w.solo.machine.log().count(message), 1u);
  // 24 bytes in the URL-safe alphabet, and the one that lets in.
  const std::string& text = w.solo.machine.log().last(message)->text;
  const std::string password = text.substr(text.find("password=") + 9);
  EXPECT_EQ(password.size(), 32u);
  EXPECT_EQ(password.find_first_not_of(
                "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"),
            std::string::npos);
  EXPECT_TRUE(verify_password(password, w.root()->password_hash).value());
}

TEST(Seeding, OutcomeUnknown_ShowsThePasswordIfItsUserAppears) {
  for (const bool ours : {true, false}) {
    World w;
    w.proposer.refuse = Error(Errc::unknown_outcome, "no answer in time");
    ASSERT_TRUE(w.start());
    w.wait(std::chrono::seconds(5));
    ASSERT_GE(w.proposer.refused.size(), 2u);
    auto first = std::get<metastore::CreateUser>(w.proposer.refused.front());
    if (!ours) first.password_hash = kDummyHash;
    w.proposer.apply(first);
    w.wait(std::chrono::seconds(5));
    EXPECT_EQ(w.solo.machine.log().count("first user made; its password is shown this once"),
              ours ? 1u : 0u);
  }
}

struct Keeper final : PasswordKeeper {
  Result<void> store(std::string_view password) override {
    if (full) return Error(Errc::unavailable, "disk full");
    stored = password;
    return ok();
  }
  Result<void> discard() override {
    stored.clear();
    return ok();
  }
  void announce() override { ++announced; }
  Options options() {
    Options o;
    o.password_keeper = this;
    return o;
  }
  bool full = false;
  std::string stored;
  int announced = 0;
};

TEST(Seeding, GeneratedPassword_IsStoredBeforeTheUserExists) {
  Keeper keeper;
  keeper.full = true;
  World w;
  ASSERT_TRUE(w.start(keeper.options()));
  w.wait(std::chrono::seconds(5));
  EXPECT_EQ(w.root(), nullptr);
  keeper.full = false;
  w.wait(std::chrono::seconds(5));
  ASSERT_NE(w.root(), nullptr);
  EXPECT_TRUE(verify_password(keeper.stored, w.root()->password_hash).value());
  EXPECT_EQ(keeper.announced, 1);
  EXPECT_EQ(w.solo.machine.log().count("first user made; its password is shown this once"), 0u);
}

TEST(Seeding, AnotherNodeCreatesTheUser_DiscardsTheStoredPassword) {
  Keeper keeper;
  World w;
  w.proposer.refuse = Error(Errc::unknown_outcome, "no answer in time");
  ASSERT_TRUE(w.start(keeper.options()));
  w.wait(std::chrono::seconds(1));
  ASSERT_NE(keeper.stored, "");
  auto other = std::get<metastore::CreateUser>(w.proposer.refused.front());
  other.password_hash = kDummyHash;
  w.proposer.apply(other);
  w.wait(std::chrono::seconds(5));
  EXPECT_EQ(keeper.stored, "");
  EXPECT_EQ(keeper.announced, 0);
}

TEST(Seeding, AnAdminExists_ChangesNothing) {
  for (const char* name : {"ann", "admin"}) {
    World w;
    w.add_user(name, {{GrantAction::admin, {}}});
    ASSERT_TRUE(w.start(with_password("given")));
    w.wait(std::chrono::seconds(10));
    EXPECT_EQ(w.proposer.proposals, 0u) << name;
  }
}

TEST(Seeding, NoAdminAndNoPasswordGiven_SaysTheWayOut) {
  World w;
  w.add_user("ann");
  ASSERT_TRUE(w.start());
  w.wait(std::chrono::seconds(10));
  EXPECT_EQ(w.proposer.proposals, 0u);
  EXPECT_EQ(w.solo.machine.log().count(
                "no user has the admin grant: restart a node with NARAD_ADMIN_PASSWORD set"),
            1u);
}

TEST(Seeding, UsersButNoAdmin_MakesOneWithTheGivenPassword) {
  World w;
  w.add_user("ann");
  ASSERT_TRUE(w.start(with_password("given")));
  w.wait(std::chrono::seconds(10));
  EXPECT_TRUE(w.administers("admin", "given"));
  EXPECT_EQ(w.proposer.proposals, 1u);
}

TEST(Seeding, NoAdminAndTheNameIsTaken_LeavesThatUserAndTakesAnotherName) {
  World w;
  w.add_user("admin");
  w.add_user("admin-2");
  const User before = *w.root();
  ASSERT_TRUE(w.start(with_password("given")));
  w.wait(std::chrono::seconds(10));
  EXPECT_EQ(*w.root(), before);
  EXPECT_TRUE(w.administers("admin-3", "given"));
}

TEST(Seeding, OnlyAdminHasNoPassword_MakesAnother) {
  World w;
  w.proposer.apply(metastore::CreateUser{
      "ops", placeholder_hash(std::string(64, 'c')), {{GrantAction::admin, {}}}, false, {}});
  ASSERT_TRUE(w.start(with_password("given")));
  w.wait(std::chrono::seconds(10));
  EXPECT_TRUE(w.administers("admin", "given"));
}

TEST(Seeding, NoAdminOnAFollower_MakesOneOnceItHasCaughtUp) {
  World w;
  w.proposer.leads = false;
  w.add_user("ann");
  ASSERT_TRUE(w.start(with_password("given")));
  w.wait(std::chrono::seconds(10));
  EXPECT_EQ(w.proposer.proposals, 0u);
  w.proposer.follows = true;
  w.wait(std::chrono::seconds(10));
  EXPECT_TRUE(w.administers("admin", "given"));
}

TEST(Seeding, NoAdminButAnotherNodeWasFaster_MakesNoSecondOne) {
  World w;
  w.add_user("ann");
  w.proposer.before_apply = [&w] { w.add_user("admin", {{GrantAction::admin, {}}}); };
  ASSERT_TRUE(w.start(with_password("given")));
  w.wait(std::chrono::seconds(10));
  ASSERT_NE(w.root(), nullptr);
  EXPECT_EQ(w.root()->password_hash, kDummyHash);
  EXPECT_EQ(w.proposer.view()->users.size(), 2u);
}

TEST(Seeding, AUserArrivesJustBeforeRoot_MakesAnAdminInstead) {
  World w;
  w.proposer.before_apply = [&w] { w.add_user("ann"); };
  ASSERT_TRUE(w.start(with_password("given")));
  w.wait(std::chrono::seconds(10));
  EXPECT_TRUE(w.administers("admin", "given"));
}

TEST(Seeding, OnlyTheLeaderSeeds_AndTriesAgainEveryTwoSeconds) {
  World w;
  w.proposer.leads = false;
  ASSERT_TRUE(w.start(with_password("given")));
  w.wait(std::chrono::seconds(10));
  EXPECT_EQ(w.proposer.proposals, 0u);
  w.proposer.leads = true;
  w.proposer.refuse = Error(Errc::unavailable, "no leader");
  w.wait(std::chrono::seconds(9));
  EXPECT_GE(w.proposer.proposals, 3u);
  EXPECT_LE(w.proposer.proposals, 5u);
  w.proposer.refuse.reset();
  w.wait(std::chrono::seconds(3));
  EXPECT_NE(w.root(), nullptr);
}

TEST(Seeding, AnotherNodeWasFaster_ItsUserStays) {
  World w;
  w.proposer.before_apply = [&w] {
    w.proposer.apply(metastore::CreateUser{"admin", std::string(kDummyHash), {}, true, {}});
  };
  ASSERT_TRUE(w.start(with_password("given")));
  w.wait(std::chrono::seconds(5));
  EXPECT_EQ(w.root()->password_hash, kDummyHash);
}

TEST(Seeding, SecurityOff_MakesNobody) {
  World w;
  Options options;
  options.enabled = false;
  ASSERT_TRUE(w.start(options));
  w.wait(std::chrono::seconds(10));
  EXPECT_EQ(w.root(), nullptr);
}

TEST(Start, PasswordThatBcryptCannotTake_IsRefused) {
  World w;
  const auto started = w.start(with_password(std::string(73, 'x')));
  ASSERT_FALSE(started);
  EXPECT_EQ(started.error().text(), "NARAD_ADMIN_PASSWORD: password must have at most 72 bytes");
}

TEST(Start, PasswordThatNoLoginCanSend_IsRefused) {
  for (const std::string& password : {std::string("secret\n"), std::string("a\tb"),
                                      std::string("a\x7f"), std::string("caf\xe9")}) {
    World w;
    const auto started = w.start(with_password(password));
    ASSERT_FALSE(started) << password;
    EXPECT_EQ(started.error().code(), Errc::invalid_argument);
    EXPECT_EQ(started.error().text(),
              "NARAD_ADMIN_PASSWORD: this password cannot be sent with HTTP Basic: it must be "
              "UTF-8 without control characters (check for a trailing newline)");
  }
  World w;
  ASSERT_TRUE(w.start(with_password("caf\xc3\xa9: 100 %")));
  w.wait(std::chrono::seconds(1));
  EXPECT_TRUE(w.solo.run([&](Env&) {
    return w.security->authenticator().identify(basic_header("admin", "caf\xc3\xa9: 100 %"), "h");
  }));
}

TEST(Users, AreMadeChangedAndDeleted) {
  World w;
  ASSERT_TRUE(w.start(with_password("given")));
  w.wait(std::chrono::seconds(1));
  const auto get = [&] { return w.proposer.view()->users.get("ann"); };
  auto made = w.solo.run([&](Env&) {
    return w.security->create_user({"ann", "pw", {{GrantAction::produce, {"*"}}}});
  });
  ASSERT_TRUE(made) << made.error().text();
  EXPECT_TRUE(w.solo.run(
      [&](Env&) { return w.security->authenticator().identify(basic_header("ann", "pw"), "h"); }));
  const auto again = w.solo.run([&](Env&) { return w.security->create_user({"ann", "pw", {}}); });
  EXPECT_EQ(again.error().code(), Errc::exists);
  const metastore::UserPtr before = get();
  ASSERT_TRUE(w.solo.run([&](Env&) { return w.security->set_password(before, "next"); }));
  EXPECT_TRUE(verify_password("next", get()->password_hash).value());
  const auto late = w.solo.run([&](Env&) { return w.security->set_grants(before, {}); });
  EXPECT_EQ(late.error().code(), Errc::conflict);
  ASSERT_TRUE(w.solo.run([&](Env&) { return w.security->set_grants(get(), {}); }));
  EXPECT_TRUE(get()->grants.empty());
  ASSERT_TRUE(w.solo.run([&](Env&) { return w.security->delete_user(get()); }));
  EXPECT_EQ(get(), nullptr);
}

TEST(Users, PasswordThatBcryptCannotTake_IsInternal) {
  World w;
  ASSERT_TRUE(w.start(with_password("given")));
  const auto made =
      w.solo.run([&](Env&) { return w.security->create_user({"ann", std::string(73, 'x'), {}}); });
  ASSERT_FALSE(made);
  EXPECT_EQ(made.error().code(), Errc::internal);
}

}  // namespace
}  // namespace narad::security
