#include "internal/security/security.h"

#include <algorithm>
#include <array>

#include "internal/security/credentials.h"
#include "internal/security/password.h"
#include "pkg/base/text.h"
#include "pkg/env/fs.h"

namespace narad::security {
namespace {

// Returns 192 random bits in URL-safe base64, which needs no escaping.
std::string random_password(Random& random) {
  const std::array<std::uint64_t, 3> bits{random.next(), random.next(), random.next()};
  std::string text = to_base64(std::as_bytes(std::span(bits)));
  std::replace(text.begin(), text.end(), '+', '-');
  std::replace(text.begin(), text.end(), '/', '_');
  return text;
}

// Returns the line of the file, or "" if the file does not exist.
Result<std::string> read_generated_secret(FileSystem& fs, const std::string& path) {
  const auto content = read_file(fs, path, 4096);
  if (!content && content.error().code() == Errc::not_found) return std::string();
  if (!content) return content.error().with_context("read the master secret of access keys");
  const std::string text = to_text(content.value());
  std::string line = text.substr(0, text.find_first_of("\r\n"));
  if (!line.empty()) return line;
  return Error(Errc::data_loss,
               cat(path,
                   " should hold the master secret of access keys, but is empty; restore it, "
                   "or remove it and replace the access keys"));
}

// An imported admin does not count until it has a password.
bool has_administrator(const metastore::State& state) {
  bool found = false;
  state.users.for_each([&](const metastore::UserPtr& user) {
    found = found || (is_admin(user) && !is_placeholder_hash(user->password_hash));
  });
  return found;
}

// Returns the first of admin, admin-2, admin-3, … that is not taken. An existing user is never made
// an admin, because whoever has its password or one of its access keys would become one.
std::string free_admin_name(const metastore::State& state) {
  std::string name(kRootUser);
  for (int n = 2; state.users.contains(name); ++n) name = cat(kRootUser, '-', n);
  return name;
}

}  // namespace

Result<void> check_admin_password(std::string_view password) {
  NARAD_TRY(validate_password(password));
  const auto back = parse_basic(basic_header(kRootUser, password));
  if (back && back->username == kRootUser && back->password == password) return ok();
  return Error(Errc::invalid_argument,
               "this password cannot be sent with HTTP Basic: it must be UTF-8 without control "
               "characters (check for a trailing newline)");
}

Security::Security(Env& env, metastore::Proposer& proposer, Options options)
    : env_(env),
      proposer_(proposer),
      options_(std::move(options)),
      authenticator_(env, proposer),
      rates_(options_.requests_per_second, options_.bytes_per_second),
      audit_(env, options_.audit_file),
      tasks_(env) {}

Security::~Security() = default;

Task<Result<void>> Security::start() {
  if (!options_.admin_password.empty()) {
    if (auto valid = check_admin_password(options_.admin_password); !valid) {
      co_return valid.error().with_context("NARAD_ADMIN_PASSWORD");
    }
  }
  if (!options_.generated_secret_file.empty()) {
    auto read = [&fs = env_.fs, path = options_.generated_secret_file] {
      return read_generated_secret(fs, path);
    };
    NARAD_CO_TRY(std::string secret,
                 co_await blocking(env_, "read the master secret", std::move(read)));
    access_keys_.set_generated_secret(std::move(secret));
  }
  NARAD_CO_TRY(co_await audit_.open());
  if (enabled()) {
    tasks_.spawn("root user", seed_loop());
  } else if (rates_.limited()) {
    // Operator: Turn on `security.enabled`, or remove the limits.
    NARAD_LOG_WARN(env_.log,
                   "limits.* are per user: with security.enabled=false nothing is limited");
  }
  co_return ok();
}

Task<void> Security::stop() {
  co_await tasks_.stop();
  co_await authenticator_.stop();
  co_await audit_.stop();
}

Task<void> Security::seed_loop() {
  const bool generated = options_.admin_password.empty();
  const std::string password = generated ? random_password(env_.random) : options_.admin_password;
  PasswordKeeper* const keeper = generated ? options_.password_keeper : nullptr;
  std::string hashed;
  for (bool warned = false;;) {
    const metastore::ViewPtr view = proposer_.view();
    if (!view->users.empty()) {
      // An earlier proposal may have succeeded although its response was lost. The salted hash
      // shows whether this node created the user.
      const User* root = view->users.find(kRootUser);
      const bool ours = root != nullptr && root->password_hash == hashed;
      if (ours) announce_root(password);
      if (!ours && !hashed.empty() && keeper != nullptr) {
        // Proof: another node's user won, so the stored password opens nothing. If the removal
        // fails, only a useless file remains.
        auto discard = [keeper] { return keeper->discard(); };
        (void)co_await blocking(env_, "discard the admin password", std::move(discard));
      }
      co_return co_await ensure_admin();
    }
    // The local replica may lag, so only a caught-up leader proposes the user. The metastore also
    // refuses the entry if a user exists by then.
    if (!proposer_.leader().is_self || !proposer_.caught_up()) {
      co_await proposer_.changed().wait_for(kSeedEvery);
      continue;
    }
    auto root = co_await seed(password, hashed);
    if (root) co_return announce_root(password);
    if (root.error().code() != Errc::exists && !std::exchange(warned, true)) {
      // Operator: The metastore accepts no changes yet, or the generated password cannot be
      // written. Start the other nodes, or free disk space.
      NARAD_LOG_WARN(env_.log, "cannot create the first user yet; retrying",
                     {"error", root.error()});
    }
    co_await sleep_for(env_, kSeedEvery);
  }
}

// Any node may propose the admin, because the leader may lack the password.
// Nodes that race choose the same name, so the metastore accepts only one of them.
Task<void> Security::ensure_admin() {
  for (bool warned = false;; co_await sleep_for(env_, kSeedEvery)) {
    if (!proposer_.caught_up()) continue;
    const metastore::ViewPtr view = proposer_.view();
    if (has_administrator(*view)) co_return;
    if (options_.admin_password.empty()) {
      // Operator: The first users were created while security was off. The restarted node
      // [creates an admin](operate/security.md#if-no-user-is-an-admin).
      NARAD_LOG_WARN(env_.log,
                     "no user has the admin grant: restart a node with NARAD_ADMIN_PASSWORD set");
      co_return;
    }
    const std::string name = free_admin_name(*view);
    NewUser admin{name, options_.admin_password, {{GrantAction::admin, {}}}};
    const Result<User> made = co_await create_user(std::move(admin));
    if (made) {
      // Operator: Log in as `user`. It has the admin grant, but
      // [is not root](operate/security.md#if-no-user-is-an-admin).
      NARAD_LOG_WARN(env_.log, "no user had the admin grant; made one with the configured password",
                     {"user", name});
      co_return;
    }
    if (made.error().code() != Errc::exists && !std::exchange(warned, true)) {
      // Operator: No user has the admin grant, and the metastore accepts no changes. Start the
      // other nodes, or free disk space.
      NARAD_LOG_WARN(env_.log, "cannot create an admin yet; retrying", {"user", name},
                     {"error", made.error()});
    }
  }
}

void Security::announce_root(const std::string& password) {
  if (options_.admin_password.empty()) {
    if (options_.password_keeper == nullptr) {
      // Operator: Change the [admin password](operate/security.md#users-and-grants).
      NARAD_LOG_WARN(env_.log, "first user made; its password is shown this once",
                     {"user", kRootUser}, {"password", password});
    } else {
      NARAD_LOG_INFO(
          env_.log,
          "first user made; its password is in the file admin-password in the data directory",
          {"user", kRootUser});
    }
    if (options_.password_keeper != nullptr) options_.password_keeper->announce();
  } else {
    NARAD_LOG_INFO(env_.log, "first user made, with the configured password", {"user", kRootUser});
  }
}

// Proposes the root user. Fills `hashed` on the first call, so that every attempt proposes the same
// hash.
Task<Result<User>> Security::seed(std::string password, std::string& hashed) {
  if (hashed.empty()) {
    if (options_.admin_password.empty() && options_.password_keeper != nullptr) {
      auto store = [keeper = options_.password_keeper, password] {
        return keeper->store(password);
      };
      NARAD_CO_TRY(co_await blocking(env_, "store the admin password", std::move(store)));
    }
    NARAD_CO_TRY(hashed, co_await authenticator_.hash(std::move(password)));
  }
  metastore::CreateUser c;
  c.username = kRootUser;
  c.password_hash = hashed;
  c.root = true;
  c.now = env_.clock.wall_millis();
  metastore::Command command = std::move(c);
  co_return co_await propose(std::move(command));
}

Task<Result<User>> Security::propose(metastore::Command command) {
  NARAD_CO_TRY(auto result,
               metastore::require_done(co_await proposer_.propose(std::move(command))));
  co_return std::get<User>(std::move(result.row));
}

Task<Result<std::string>> Security::hash(std::string password) {
  auto hashed = co_await authenticator_.hash(std::move(password));
  if (hashed) co_return hashed;
  co_return Error(Errc::internal, hashed.error().text());
}

Task<Result<User>> Security::create_user(NewUser user) {
  if (proposer_.view()->users.contains(user.username)) {
    co_return Error(Errc::exists, "user already exists");
  }
  NARAD_CO_TRY(std::string hashed, co_await hash(std::move(user.password)));
  metastore::CreateUser c;
  c.username = std::move(user.username);
  c.password_hash = std::move(hashed);
  c.grants = std::move(user.grants);
  c.now = env_.clock.wall_millis();
  metastore::Command command = std::move(c);
  co_return co_await propose(std::move(command));
}

Task<Result<User>> Security::set_grants(metastore::UserPtr user, std::vector<Grant> grants) {
  metastore::SetUserGrants c;
  c.username = user->username;
  c.version = user->changed_at;
  c.grants = std::move(grants);
  c.now = env_.clock.wall_millis();
  metastore::Command command = std::move(c);
  co_return co_await propose(std::move(command));
}

Task<Result<User>> Security::set_password(metastore::UserPtr user, std::string password) {
  NARAD_CO_TRY(std::string hashed, co_await hash(std::move(password)));
  metastore::SetUserPassword c;
  c.username = user->username;
  c.version = user->changed_at;
  c.password_hash = std::move(hashed);
  c.now = env_.clock.wall_millis();
  metastore::Command command = std::move(c);
  co_return co_await propose(std::move(command));
}

// The secret is durable before any key depends on it.
Task<Result<void>> Security::ensure_master_secret() {
  const Mutex::Guard guard = co_await secret_file_lock_.lock();
  if (access_keys_.has_master_secret()) co_return ok();
  if (options_.generated_secret_file.empty()) {
    co_return Error(Errc::conflict,
                    "this node has no master secret, so a copy of the metastore would reveal the "
                    "key: give every node the same secret in security.access_key_secret_file or "
                    "NARAD_ACCESS_KEY_SECRET, and restart the nodes one at a time");
  }
  if (new_secret_.empty()) new_secret_ = random_password(env_.random);
  auto store = [&fs = env_.fs, path = options_.generated_secret_file,
                fresh = new_secret_]() -> Result<std::string> {
    // The operator may have put the file back since the start.
    NARAD_TRY(std::string secret, read_generated_secret(fs, path));
    if (secret.empty()) secret = fresh;
    const std::string line = secret + '\n';
    NARAD_TRY(replace_file(fs, path, as_bytes(line)));
    return secret;
  };
  NARAD_CO_TRY(std::string stored,
               co_await blocking(env_, "store the master secret", std::move(store)));
  access_keys_.set_generated_secret(std::move(stored));
  co_return ok();
}

Task<Result<NewAccessKey>> Security::add_access_key(metastore::UserPtr user) {
  NARAD_CO_TRY(co_await ensure_master_secret());
  NewAccessKey key = access_keys_.generate(env_.random, env_.clock.wall_millis());
  metastore::Command command =
      metastore::AddAccessKey{user->username, user->changed_at, key.stored};
  NARAD_CO_TRY(co_await propose(std::move(command)));
  co_return key;
}

Task<Result<User>> Security::remove_access_key(std::string username, std::string id) {
  return propose(metastore::RemoveAccessKey{std::move(username), std::move(id)});
}

Task<Result<User>> Security::delete_user(metastore::UserPtr user) {
  metastore::Command command = metastore::DeleteUser{user->username, user->changed_at};
  co_return co_await propose(std::move(command));
}

}  // namespace narad::security
