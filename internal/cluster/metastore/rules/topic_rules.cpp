#include "internal/cluster/metastore/rules/topic_rules.h"

#include <algorithm>

#include "pkg/base/text.h"

namespace narad::metastore {
namespace {

char lower_case(char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c; }

}  // namespace

Result<void> check_letter_case(const State& state, std::string_view name) {
  const std::string* similar = nullptr;
  state.topics.for_each([&](const TopicRowPtr& row) {
    const std::string& other = row->topic.name;
    if (similar != nullptr || other == name) return;
    if (std::ranges::equal(other, name, {}, lower_case, lower_case)) similar = &other;
  });
  if (similar == nullptr) return ok();
  return Error(Errc::conflict,
               cat("topic name ", name, " differs only in letter case from the existing topic ",
                   *similar, ": use that topic, or choose another name"));
}

Result<void> check_a_member_stays(const State& state) {
  bool any_drains = false, any_stays = false;
  state.members.for_each([&](const std::shared_ptr<const Member>& m) {
    if (m->status != MemberStatus::alive) return;
    (m->draining || m->leaving ? any_drains : any_stays) = true;
  });
  if (any_stays || !any_drains) return ok();
  return Error(Errc::unavailable,
               "every live member is being decommissioned, so none can take new partitions: add "
               "or restart a node, or cancel a decommission");
}

}  // namespace narad::metastore
