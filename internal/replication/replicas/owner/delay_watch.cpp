#include "internal/replication/replicas/owner/delay_watch.h"

#include <algorithm>
#include <optional>

#include "internal/replication/replicas/owner/closing.h"
#include "internal/replication/replicas/owner/commits.h"
#include "internal/replication/replicas/owner/resignation.h"

namespace narad::replication {
namespace {

constexpr Nanos kWatchTick = std::chrono::milliseconds(100);

}  // namespace

Task<void> DelayWatch::run() {
  const Clock& clock = context_.env.clock;
  for (;;) {
    Nanos awake_since = clock.mono();
    do {
      const Nanos before = clock.mono();
      co_await sleep_for(context_.env, kWatchTick);
      // A hang of this process says nothing about its disk or its followers.
      if (clock.mono() - before > 5 * kWatchTick) awake_since = clock.mono();
    } while (check_delays(awake_since));
    co_await wakeups_.activity.wait();
  }
}

bool DelayWatch::check_delays(Nanos awake_since) {
  const Nanos now = context_.env.clock.mono();
  if (core_.fail_overdue_calls(now, awake_since)) commits_.update();
  if (leases_.offer_without_write()) wakeups_.news.notify_all();
  std::optional<Nanos> writing_since = log_.writing_since();
  if (!writing_since) writing_since = leases_.writing_since();
  const bool hangs = writing_since &&
                     now - std::max(*writing_since, awake_since) > context_.options.silence * 3 / 2;
  if (hangs) resignation_.on_hung_write();
  if (core_.commits_overdue(now, awake_since)) {
    commits_.refuse(
        context_.metastore.caught_up()
            ? "its in-sync replicas have not confirmed in time"
            : "its in-sync set cannot be confirmed or changed without a metastore leader");
  }
  if (core_.must_withdraw(now) && context_.metastore.caught_up()) closing_.begin_withdrawal();
  return log_.busy() || writing_since || core_.has_delays();
}

}  // namespace narad::replication
