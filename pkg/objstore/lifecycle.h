#pragma once
// A bucket's lifecycle rules, and what they will do to an object. Pure.
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/base/ids.h"
#include "pkg/objstore/keys.h"

namespace narad::objstore {

// When and why an object stops being readable.
struct Expiry {
  // The last two concern a storage class that is not known to stay readable.
  enum class Kind : std::uint8_t { deletion, archival, archived, transition, transitioned };
  UnixMillis at{0};  // 0 if it has happened, or the store's date cannot be read
  std::string rule;  // its id; if it has happened, the object's storage class
  Kind kind = Kind::deletion;
  std::string storage_class = {};  // of a transition
  bool is_doubt() const { return kind == Kind::transition || kind == Kind::transitioned; }
  // Returns a clause such as: the bucket's lifecycle rule "tidy" will delete it on 2027-01-02.
  std::string text() const;
};

struct LifecycleRule {
  struct Action {
    Expiry::Kind kind = Expiry::Kind::deletion;
    std::optional<std::uint32_t> days = {};  // after an object's creation; if unset, on `date`
    UnixMillis date{0};
    std::string storage_class = {};  // of a transition
  };
  std::string id;
  std::optional<std::string> prefix = {};  // unset if the rule selects no object of the store
  std::uint64_t bytes_above = 0;
  std::uint64_t bytes_below = UINT64_MAX;
  std::vector<Action> actions = {};  // only those that may make a current version unreadable
};

struct Lifecycle {
  std::vector<LifecycleRule> rules = {};  // empty if the store does not show them
  std::vector<std::string> ignored = {};  // the rules and classes that an operator calls harmless

  // Returns the earliest expiry of an object, by the rules and by what the store has `announced`
  // for it. Ceph announces rules for old versions and omits real ones, so an announcement does not
  // count if its rule is known to spare current versions.
  std::optional<Expiry> expiry_of(const Object& object, UnixMillis created,
                                  const std::vector<Expiry>& announced) const;
  // The same for the earliest move to a class that is not known to stay readable.
  std::optional<Expiry> doubt_of(const Object& object, UnixMillis created,
                                 const std::vector<Expiry>& announced) const;
};

// Whether an object of this storage class must be restored before it can be read.
bool is_archive_class(std::string_view storage_class);
// Whether it is known to stay readable. Ceph and MinIO let operators name their own classes, and
// Intelligent-Tiering archives objects if the bucket is set up for that.
bool is_readable_class(std::string_view storage_class);

}  // namespace narad::objstore
