// Applies the commands that change users, their grants and their access keys.
#include <algorithm>

#include "internal/cluster/metastore/rules/apply.h"
#include "internal/cluster/metastore/rules/apply_commands.h"
#include "pkg/base/text.h"

namespace narad::metastore::commands {
namespace {

CommandResult user_not_found() { return refuse(ResultCode::not_found, "user not found"); }

CommandResult invalid_hash() { return invalid("password_hash must be a bcrypt hash"); }

// Returns the first rule that the grants violate, or an empty string.
std::string grants_problem(const std::vector<Grant>& grants) {
  for (const Grant& g : grants) {
    if (auto valid = validate_grant(g); !valid) return valid.error().text();
  }
  return {};
}

CommandResult changed_meanwhile(const User& user) {
  return {ResultCode::conflict, cat("user ", user.username, " was changed concurrently"), user};
}

CommandResult store_user(State& state, User user, RaftIndex index) {
  user.changed_at = index;
  state.versions.users = index;
  state.users.put(std::make_shared<const User>(user));
  return done(std::move(user));
}

// Topics whose owner has the new user's name were created by an earlier user of that name. They are
// disowned here and not when that user is deleted, because a topic creation that is in flight
// during the deletion is applied after it.
void disown_topics(State& state, RaftIndex index, const std::string& username) {
  const auto before = state.topics;
  before.for_each([&](const TopicRowPtr& old) {
    if (old->topic.owner != username) return;
    TopicRow row = *old;
    row.topic.owner.clear();
    state.versions.topics = index;
    store(state, std::move(row), index);
  });
}

}  // namespace

CommandResult run(State& state, RaftIndex index, const CreateUser& c) {
  if (auto name = validate_username(c.username); !name) return invalid(name.error().text());
  if (!is_password_hash(c.password_hash)) return invalid_hash();
  if (auto problem = grants_problem(c.grants); !problem.empty()) return invalid(problem);
  if (const User* old = state.users.find(c.username)) {
    return {ResultCode::exists, "user already exists", *old};
  }
  if (c.root && !state.users.empty()) {
    return refuse(ResultCode::exists, "users already exist: only the first user can be root");
  }
  if (!c.root) disown_topics(state, index, c.username);
  User user;
  user.username = c.username;
  user.password_hash = c.password_hash;
  user.grants = c.grants;
  user.root = c.root;
  user.created_at = user.updated_at = c.now;
  return store_user(state, std::move(user), index);
}

CommandResult run(State& state, RaftIndex index, const SetUserGrants& c) {
  if (auto problem = grants_problem(c.grants); !problem.empty()) return invalid(problem);
  const User* old = state.users.find(c.username);
  if (old == nullptr) return user_not_found();
  if (old->changed_at != c.version) return changed_meanwhile(*old);
  if (old->root) return invalid("the root user needs no grants");
  User user = *old;
  user.grants = c.grants;
  user.updated_at = c.now;
  return store_user(state, std::move(user), index);
}

CommandResult run(State& state, RaftIndex index, const SetUserPassword& c) {
  if (!is_password_hash(c.password_hash)) return invalid_hash();
  const User* old = state.users.find(c.username);
  if (old == nullptr) return user_not_found();
  if (old->changed_at != c.version) return changed_meanwhile(*old);
  User user = *old;
  user.password_hash = c.password_hash;
  user.updated_at = c.now;
  return store_user(state, std::move(user), index);
}

CommandResult run(State& state, RaftIndex index, const AddAccessKey& c) {
  if (c.key.id.empty() || c.key.seed.empty())
    return invalid("an access key needs an id and a seed");
  const User* old = state.users.find(c.username);
  if (old == nullptr) return user_not_found();
  if (old->changed_at != c.version) return changed_meanwhile(*old);
  if (old->access_keys.size() >= kAccessKeysMax) {
    return invalid(cat("user ", c.username, " has ", kAccessKeysMax,
                       " access keys, which is the limit: remove one first"));
  }
  bool taken = false;
  state.users.for_each([&](const UserPtr& user) {
    taken = taken || std::ranges::count(user->access_keys, c.key.id, &AccessKey::id) > 0;
  });
  if (taken) return refuse(ResultCode::conflict, "the id of the access key is taken");
  User user = *old;
  user.access_keys.push_back(c.key);
  return store_user(state, std::move(user), index);
}

CommandResult run(State& state, RaftIndex index, const RemoveAccessKey& c) {
  const User* old = state.users.find(c.username);
  if (old == nullptr) return user_not_found();
  User user = *old;
  if (std::erase_if(user.access_keys, [&c](const AccessKey& key) { return key.id == c.id; }) == 0) {
    return refuse(ResultCode::not_found, "access key not found");
  }
  return store_user(state, std::move(user), index);
}

CommandResult run(State& state, RaftIndex index, const DeleteUser& c) {
  const User* old = state.users.find(c.username);
  if (old == nullptr) return user_not_found();
  if (old->changed_at != c.version) return changed_meanwhile(*old);
  if (old->root) return invalid("the root user cannot be deleted");
  User user = *old;
  state.users.erase(c.username);
  state.versions.users = index;
  return done(std::move(user));
}

}  // namespace narad::metastore::commands
