#include "internal/security/access_keys.h"

#include <gmock/gmock.h>

#include "pkg/sim/solo.h"

namespace narad::security {
namespace {

const objstore::sigv4::Scope kKeyScope{"20260131T235959Z", "r", "sqs"};

metastore::State state_with_keys(std::vector<AccessKey> keys, std::uint64_t version = 1) {
  User user;
  user.username = "app";
  user.access_keys = std::move(keys);
  metastore::State state;
  state.users.put(std::make_shared<const User>(std::move(user)));
  state.versions.users = RaftIndex(version);
  return state;
}

std::optional<objstore::Sha256> signing_key_under(std::string master, const AccessKey& key) {
  AccessKeys keys(std::move(master));
  if (keys.user_of(state_with_keys({key}), key.id) == nullptr) return std::nullopt;
  return keys.signing_key(key.id, kKeyScope);
}

TEST(AccessKeys, Secret_FollowsFromTheRowOnlyWithTheMasterSecret) {
  sim::Solo solo;
  const NewAccessKey key = AccessKeys("master").generate(solo.env().random, UnixMillis(1));
  EXPECT_THAT(key.stored.id, testing::MatchesRegex("NKIA[A-Z2-7]{16}"));
  EXPECT_THAT(key.secret, testing::MatchesRegex("[0-9a-f]{40}"));
  EXPECT_EQ(signing_key_under("master", key.stored),
            objstore::sigv4::signing_key(key.secret, kKeyScope));
  EXPECT_EQ(signing_key_under("other", key.stored), std::nullopt);
  EXPECT_EQ(signing_key_under("", key.stored), std::nullopt);
  EXPECT_EQ(AccessKeys("master").master_secret_of(key.stored), "current");
  EXPECT_EQ(AccessKeys("other").master_secret_of(key.stored), "other");
}

TEST(AccessKeys, KeyFromBeforeAMasterSecret_StaysValid) {
  sim::Solo solo;
  const NewAccessKey key = AccessKeys("").generate(solo.env().random, UnixMillis(1));
  EXPECT_EQ(signing_key_under("master", key.stored),
            objstore::sigv4::signing_key(key.secret, kKeyScope));
}

TEST(AccessKeys, KeyUnderAGeneratedSecret_NeedsItUnlessItWasExported) {
  sim::Solo solo;
  AccessKeys keys("");
  keys.set_generated_secret("generated");
  const NewAccessKey key = keys.generate(solo.env().random, UnixMillis(1));
  EXPECT_EQ(keys.master_secret_of(key.stored), "current");
  EXPECT_EQ(signing_key_under("", key.stored), std::nullopt);
  const AccessKey exported =
      keys.for_export(state_with_keys({key.stored}))->users.find("app")->access_keys.at(0);
  for (const char* master : {"", "of another cluster"}) {
    EXPECT_EQ(signing_key_under(master, exported),
              objstore::sigv4::signing_key(key.secret, kKeyScope));
  }
}

TEST(AccessKeys, KeyUnderAGeneratedSecret_StaysValidWhenOneIsConfigured) {
  sim::Solo solo;
  AccessKeys before(""), after("master");
  before.set_generated_secret("generated");
  after.set_generated_secret("generated");
  const NewAccessKey key = before.generate(solo.env().random, UnixMillis(1));
  ASSERT_NE(after.user_of(state_with_keys({key.stored}), key.stored.id), nullptr);
  EXPECT_EQ(after.signing_key(key.stored.id, kKeyScope),
            objstore::sigv4::signing_key(key.secret, kKeyScope));
}

TEST(AccessKeys, Cache_FollowsTheScopeAndTheUsers) {
  sim::Solo solo;
  AccessKeys keys("master");
  const NewAccessKey key = keys.generate(solo.env().random, UnixMillis(1));
  ASSERT_NE(keys.user_of(state_with_keys({key.stored}), key.stored.id), nullptr);
  for (const char* timestamp : {"20260131T235959Z", "20260201T000000Z"}) {
    const objstore::sigv4::Scope scope{timestamp, "r", "sqs"};
    EXPECT_EQ(keys.signing_key(key.stored.id, scope),
              objstore::sigv4::signing_key(key.secret, scope));
  }
  EXPECT_EQ(keys.user_of(state_with_keys({}, 2), key.stored.id), nullptr);
}

}  // namespace
}  // namespace narad::security
