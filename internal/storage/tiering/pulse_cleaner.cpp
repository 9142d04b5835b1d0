#include "internal/storage/tiering/pulse_cleaner.h"

#include "internal/storage/tiering/pulse_objects.h"

namespace narad::tiering {
namespace {

constexpr int kPulsesPerCleaning = 30;

}  // namespace

Task<void> PulseCleaner::run() {
  for (;;) {
    co_await sleep_for(context_.env, kPulsesPerCleaning * context_.options.pulse);
    if (context_.metadata_is_stale() || !context_.writer.is_active() || !context_.writer.leads() ||
        !context_.writer.may_write())
      continue;
    const Result<void> outcome = co_await clean(context_.metastore.view()->store_id);
    context_.report("old pulses", "the cluster", outcome);
    // The refusals of a locked bucket must stay too rare for an alert.
    if (!outcome) co_await sleep_for(context_.env, context_.options.recheck);
  }
}

Task<Result<void>> PulseCleaner::clean(std::uint64_t store_id) {
  NARAD_CO_TRY(co_await context_.store.check_now());
  const Result<void> removed = co_await remove_old_pulses(pulse_prefix(store_id));
  NARAD_CO_TRY(objstore::Page probes, co_await context_.store.list(probe_prefix(store_id), ""));
  NARAD_CO_TRY(co_await remove_last_first(std::move(probes)));
  co_return removed;
}

Task<Result<void>> PulseCleaner::remove_old_pulses(std::string prefix) {
  NARAD_CO_TRY(const auto kept, co_await list_pulses(context_.store, prefix, kStorePulsesKept));
  if (kept.size() < kStorePulsesKept) co_return ok();
  const std::string last_kept = prefix + pulse_name(kept.back());
  if (page_starts_.empty() || page_starts_.front() < last_kept) page_starts_ = {last_kept};
  while (!page_starts_.empty()) {
    NARAD_CO_TRY(objstore::Page page, co_await context_.store.list(prefix, page_starts_.back()));
    if (page.more && page.objects.size() >= objstore::kPageObjectsMax / 2) {
      // The pages overlap, because nothing but delete markers may follow.
      page_starts_.push_back(page.objects[page.objects.size() - 2].key);
      continue;
    }
    NARAD_CO_TRY(co_await remove_last_first(std::move(page)));
    page_starts_.pop_back();
  }
  co_return ok();
}

Task<Result<void>> PulseCleaner::remove_last_first(objstore::Page page) {
  for (; !page.objects.empty(); page.objects.pop_back()) {
    // Proof: no cluster reads a probe, or a pulse that has kStorePulsesKept newer ones.
    NARAD_CO_TRY(co_await context_.store.remove(page.objects.back().key));
  }
  co_return ok();
}

}  // namespace narad::tiering
