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
  enum class Kind : std::uint8_t { deletion, archival, archived };
  UnixMillis at{0};  // 0 if the object is archived, or the store's date cannot be read
  std::string rule;  // its id; for an archived object, its storage class
  Kind kind = Kind::deletion;
  // Returns a clause such as: the bucket's lifecycle rule "tidy" will delete it on 2027-01-02.
  std::string text() const;
};

struct LifecycleRule {
  struct Action {
    Expiry::Kind kind = Expiry::Kind::deletion;
    std::optional<std::uint32_t> days = {};  // after an object's creation; if unset, on `date`
    UnixMillis date{0};
  };
  std::string id;
  std::optional<std::string> prefix = {};  // unset if the rule selects no object of the store
  std::uint64_t bytes_above = 0;
  std::uint64_t bytes_below = UINT64_MAX;
  std::vector<Action> actions = {};  // only those that make a current version unreadable
};

struct Lifecycle {
  std::vector<LifecycleRule> rules = {};  // empty if the store does not show them
  std::vector<std::string> ignored = {};  // values of Expiry::rule that an operator calls harmless

  // Returns the earliest expiry of an object, by the rules and by what the store has `announced`
  // for it. Ceph announces rules for old versions and omits real ones, so an announcement does not
  // count if its rule is known to spare current versions.
  std::optional<Expiry> expiry_of(const Object& object, UnixMillis created,
                                  const std::vector<Expiry>& announced) const;
};

// Whether an object of this storage class must be restored before it can be read.
bool is_archive_class(std::string_view storage_class);

}  // namespace narad::objstore
