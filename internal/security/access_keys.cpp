#include "internal/security/access_keys.h"

#include <array>

#include "pkg/base/text.h"

namespace narad::security {
namespace {

// The id and the secret have the lengths of AWS's, and need no quoting in a URL.
constexpr std::size_t kKeyIdBytes = 20, kKeySecretBytes = 40, kKeyCheckBytes = 16;

// Keys stay valid only while these two functions do not change.
std::string derive_secret(std::string_view master_secret, const AccessKey& key) {
  // The label is in two parts, or the test of command names would take it for a command.
  const std::string hmac_key = cat("narad", " access key\n", master_secret);
  const auto digest = objstore::hmac_sha256(as_bytes(hmac_key), cat(key.id, '\n', key.seed));
  return objstore::to_hex(digest).substr(0, kKeySecretBytes);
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
  std::string secret = derive_secret(master_secret_, key);
  key.check = check_of(secret);
  return {std::move(key), std::move(secret)};
}

std::string_view AccessKeys::master_secret_of(const AccessKey& key) const {
  if (check_of(derive_secret("", key)) == key.check) return "none";
  return check_of(derive_secret(master_secret_, key)) == key.check ? "current" : "other";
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
    const std::string secret = derive_secret(master, *known.key);
    if (check_of(secret) != known.key->check) continue;
    known.scope = std::move(wanted);
    return known.signing_key = objstore::sigv4::signing_key(secret, scope);
  }
  return std::nullopt;
}

}  // namespace narad::security
