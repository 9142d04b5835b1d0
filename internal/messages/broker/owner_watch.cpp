#include "internal/messages/broker/owner_watch.h"

#include <algorithm>
#include <utility>

#include "internal/core/model/disks/disk_fault.h"
#include "pkg/async/timeout.h"
#include "pkg/base/text.h"

namespace narad::broker {
namespace {

constexpr Nanos kPingInterval = std::chrono::seconds(2);
constexpr Nanos kOwnerSilenceMax = std::chrono::seconds(10);

}  // namespace

Task<Result<CommitOutcome>> OwnerWatch::while_working(Task<Result<CommitOutcome>> call,
                                                      std::string owner) {
  std::string boot_id;
  if (const metastore::ViewPtr view = metastore_.view(); view->members.contains(owner))
    boot_id = view->members.find(owner)->boot_id;
  auto watching = until_failed(owner, std::move(boot_id));
  auto outcome = co_await result_before(std::move(call), std::move(watching));
  if (!outcome) {
    co_return Error(Errc::unreachable,
                    cat("node ", owner,
                        " did not answer: it is unreachable, has restarted or has a failing disk"));
  }
  // The ping that this call was making has been cancelled.
  if (*outcome) contacts_[owner].heard_at = env_.clock.mono();
  co_return std::move(*outcome);
}

Task<void> OwnerWatch::until_failed(std::string owner, std::string boot_id) {
  const Deadline usual = Deadline::after(env_, kOwnerSilenceMax);
  while (!usual.passed(env_) || !has_failed(owner, boot_id)) {
    co_await sleep_for(env_, kPingInterval);
    const Nanos now = env_.clock.mono();
    if (now - contacts_[owner].pinged_at < kPingInterval) continue;
    contacts_[owner].pinged_at = now;
    const bool answered = co_await remote_->ping(owner, kOwnerSilenceMax - kPingInterval);
    if (answered) contacts_[owner].heard_at = env_.clock.mono();
  }
}

bool OwnerWatch::has_failed(const std::string& owner, const std::string& boot_id) const {
  const metastore::ViewPtr view = metastore_.view();
  const auto* member = view->members.find(owner);
  const auto contact = contacts_.find(owner);
  return member == nullptr || member->boot_id != boot_id ||
         std::ranges::count(member->disk_faults, disk_fault::kFailing) > 0 ||
         contact == contacts_.end() ||
         env_.clock.mono() - contact->second.heard_at >= kOwnerSilenceMax;
}

}  // namespace narad::broker
