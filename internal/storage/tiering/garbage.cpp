#include "internal/storage/tiering/garbage.h"

#include <algorithm>

namespace narad::tiering {

Task<void> Garbage::remove_expired() {
  for (;;) {
    co_await sleep_for(context_.env, context_.options.check);
    const std::vector<TopicPartition> ids = context_.tiered_here();
    // An upload that was under way may arrive after its records have expired, so listings are
    // repeated.
    std::erase_if(cleaned_, [&](const auto& entry) {
      return context_.env.clock.mono() - entry.second.at >= context_.options.recheck;
    });
    for (const TopicPartition& id : ids) {
      const std::optional<Place> place = context_.here(id);
      if (!place || !place->owned) continue;
      const Offset start = place->remote().start;
      const auto last = cleaned_.find(id);
      if (start == (last == cleaned_.end() ? Offset(0) : last->second.start)) continue;
      const Result<void> cleaned = co_await clean_partition(*place);
      context_.report("expiry", to_string(id), cleaned);
      if (cleaned) cleaned_[id] = {start, context_.env.clock.mono()};
    }
  }
}

Task<Result<void>> Garbage::clean_partition(Place place) {
  NARAD_CO_TRY(co_await context_.store.check());
  const std::string prefix = place.prefix();
  const Offset start = place.remote().start;
  const std::string first_kept = prefix + name_before(start);
  for (std::string after; after < first_kept;) {
    NARAD_CO_TRY(const objstore::Page page, co_await context_.store.list(prefix, after));
    for (const objstore::Object& object : page.objects) {
      const std::optional<Offset> end =
          end_in_name(std::string_view(object.key).substr(prefix.size()));
      if (!end || *end > start) continue;
      // Proof: the metastore has committed `start`, which never falls for this prefix.
      NARAD_CO_TRY(co_await context_.store.remove(object.key));
    }
    if (!page.more) break;
    after = page.objects.back().key;
  }
  co_return ok();
}

Task<void> Garbage::remove_deleted() {
  for (;;) {
    co_await sleep_for(context_.env, context_.options.check);
    const metastore::ViewPtr view = context_.metastore.view();
    if (view->store_id == 0 || !context_.metastore.leader().is_self) {
      empty_since_.clear();
      continue;
    }
    std::vector<std::string> ids;
    view->deleted.for_each([&](const auto& deleted) {
      if (deleted->has_objects) ids.push_back(deleted->id);
    });
    for (const std::string& id : ids) context_.report("deletion", id, co_await clean_topic(id));
  }
}

// The topic is forgotten after two empty listings that are further apart than an upload can take.
Task<Result<void>> Garbage::clean_topic(std::string deleted_id) {
  const Nanos began = context_.env.clock.mono();
  const auto empty = empty_since_.find(deleted_id);
  const bool was_empty = empty != empty_since_.end();
  if (was_empty && began - empty->second < context_.options.recheck) co_return ok();
  const auto parsed = metastore::parse_deleted_id(deleted_id);
  NARAD_ASSERT(parsed.has_value(), deleted_id);  // checked where it was read
  NARAD_CO_TRY(co_await context_.store.check());
  NARAD_CO_TRY(objstore::Page page,
               co_await context_.store.list(
                   topic_prefix(context_.metastore.view()->store_id, parsed->second), {}));
  if (page.objects.empty() && !was_empty) {
    empty_since_[deleted_id] = context_.env.clock.mono();
    co_return ok();
  }
  empty_since_.erase(deleted_id);
  for (const objstore::Object& object : page.objects) {
    // Proof: the metastore has committed the deletion of the incarnation that the key names.
    NARAD_CO_TRY(co_await context_.store.remove(object.key));
  }
  if (!page.objects.empty()) co_return ok();
  metastore::Command command = metastore::ForgetObjects{deleted_id};
  NARAD_CO_TRY(metastore::require_done(co_await context_.metastore.propose(std::move(command))));
  co_return ok();
}

}  // namespace narad::tiering
