#include "internal/security/access_keys.h"

#include <array>
#include <memory>

#include "pkg/base/text.h"

namespace narad::security {
namespace {

// The id and the secret have the lengths of AWS's, and need no quoting in a URL.
constexpr std::size_t kKeyIdBytes = 20, kKeySecretBytes = 40, kKeyCheckBytes = 16;

// Keys stay valid only while these three functions do not change.
std::string derive_secret(std::string_view master_secret, const AccessKey& key) {
  // The label is in two parts, or the test of command names would take it for a command.
  const std::string hmac_key = cat("narad", " access key\n", master_secret);
  const auto digest = objstore::hmac_sha256(as_bytes(hmac_key), cat(key.id, '\n', key.seed));
  return objstore::to_hex(digest).substr(0, kKeySecretBytes);
}

AccessKey with_generated_secret(std::string_view generated_secret, AccessKey key) {
  key.seed = objstore::to_hex(objstore::hmac_sha256(as_bytes(generated_secret), key.seed));
  return key;
}

std::string check_of(std::string_view secret) {
  return objstore::to_hex(objstore::sha256(as_bytes(secret))).substr(0, kKeyCheckBytes);
}

}  // namespace

NewAccessKey AccessKeys::generate(Random& random, UnixMillis now) const {
  constexpr std::string_view kIdCharacters = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";
  AccessKey key{"NKIA", "", "", now};
  while (key.id.size() < kKeyIdBytes) key.id += kIdCharacters[random.next() % kIdCharacters.size()];
  const std::array bits{random.next(), random.next(), random.next(), random.next()};
  key.seed = to_hex(std::as_bytes(std::span(bits)));
  const bool uses_generated = master_secret_.empty() && !generated_secret_.empty();
  std::string secret = derive_secret(
      master_secret_, uses_generated ? with_generated_secret(generated_secret_, key) : key);
  key.check = check_of(secret);
  return {std::move(key), std::move(secret)};
}

std::string_view AccessKeys::master_secret_of(const AccessKey& key) const {
  if (check_of(derive_secret("", key)) == key.check) return "none";
  if (portable(key) != key) return "current";
  return check_of(derive_secret(master_secret_, key)) == key.check ? "current" : "other";
}

AccessKey AccessKeys::portable(const AccessKey& key) const {
  if (generated_secret_.empty()) return key;
  const AccessKey derived = with_generated_secret(generated_secret_, key);
  return check_of(derive_secret("", derived)) == key.check ? derived : key;
}

metastore::ViewPtr AccessKeys::for_export(const metastore::State& state) const {
  auto exported = std::make_shared<metastore::State>(state);
  state.users.for_each([&](const metastore::UserPtr& stored) {
    if (stored->access_keys.empty()) return;
    User user = *stored;
    for (AccessKey& key : user.access_keys) key = portable(key);
    exported->users.put(std::make_shared<const User>(std::move(user)));
  });
  return exported;
}

metastore::UserPtr AccessKeys::user_of(const metastore::State& state, std::string_view id) {
  if (std::exchange(users_version_, state.versions.users) != state.versions.users) {
    known_.clear();
    state.users.for_each([this](const metastore::UserPtr& user) {
      for (const AccessKey& key : user->access_keys) known_[key.id] = {user, &key};
    });
  }
  const auto found = known_.find(id);
  return found == known_.end() ? nullptr : found->second.user;
}

std::optional<objstore::Sha256> AccessKeys::signing_key(std::string_view id,
                                                        const objstore::sigv4::Scope& scope) {
  Known& known = known_.find(id)->second;
  std::string wanted = objstore::sigv4::credential_scope(scope);
  if (known.scope == wanted) return known.signing_key;
  for (const std::string_view master : {std::string_view(master_secret_), std::string_view()}) {
    const std::string secret = derive_secret(master, portable(*known.key));
    if (check_of(secret) != known.key->check) continue;
    known.scope = std::move(wanted);
    return known.signing_key = objstore::sigv4::signing_key(secret, scope);
  }
  return std::nullopt;
}

}  // namespace narad::security
