// Tests of access keys and of the annotations of topics.
#include <gtest/gtest.h>

#include "internal/cluster/metastore/commands_for_test.h"
#include "internal/cluster/metastore/rules/apply.h"
#include "pkg/base/text.h"

namespace narad::metastore {
namespace {

class SqsRules : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_EQ(enter(local_member("n1")), ResultCode::done);
    ASSERT_EQ(enter(stored_topic("t", kIncarnation.value())), ResultCode::done);
    for (const char* name : {"a", "b"}) {
      ASSERT_EQ(enter(CreateUser{name, kHash, {}, false, UnixMillis(1)}), ResultCode::done);
    }
  }
  ResultCode enter(const Command& command) {
    return apply(state, state.applied.next(), decode_command(encode(command))).code;
  }
  AddAccessKey add(const std::string& user, std::string id) const {
    return {user, state.users.find(user)->changed_at, {std::move(id), "seed", "c", UnixMillis(2)}};
  }
  static UpdateTopic annotate(AnnotationPatch patch) {
    UpdateTopic c;
    c.name = "t";
    c.incarnation = kIncarnation;
    c.annotations = std::move(patch);
    return c;
  }

  State state;
};

TEST_F(SqsRules, Key_BelongsToOneUser_AndOnlyToTheOneThatWasChecked) {
  const AddAccessKey late = add("a", "K2");
  EXPECT_EQ(enter(add("a", "K1")), ResultCode::done);
  EXPECT_EQ(enter(late), ResultCode::conflict);
  EXPECT_EQ(enter(add("b", "K1")), ResultCode::conflict);
  EXPECT_EQ(enter(RemoveAccessKey{"b", "K1"}), ResultCode::not_found);
  EXPECT_EQ(enter(RemoveAccessKey{"a", "K1"}), ResultCode::done);
  EXPECT_TRUE(state.users.find("a")->access_keys.empty());
}

TEST_F(SqsRules, User_HasAtMostTenKeys) {
  for (int n = 0; n < 10; ++n) EXPECT_EQ(enter(add("a", cat("K", n))), ResultCode::done);
  EXPECT_EQ(enter(add("a", "more")), ResultCode::invalid);
}

TEST_F(SqsRules, Annotations_ArePatched_AndTooManyChangeNothing) {
  EXPECT_EQ(enter(annotate({{{"b", "1"}, {"c", "2"}}})), ResultCode::done);
  EXPECT_EQ(enter(annotate({{{"b", "3"}, {"a", "4"}}, {"c"}})), ResultCode::done);
  EXPECT_EQ(enter(annotate({{{"d", std::string(kAnnotationsBytesMax, 'x')}}, {"a"}})),
            ResultCode::invalid);
  EXPECT_EQ(state.topics.find("t")->topic.annotations, (Annotations{{"a", "4"}, {"b", "3"}}));
}

}  // namespace
}  // namespace narad::metastore
