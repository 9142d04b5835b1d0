#include "internal/storage/tiering/garbage.h"

#include <algorithm>
#include <utility>

#include "internal/storage/tiering/format/settled.h"

namespace narad::tiering {

Task<void> Garbage::remove_expired() {
  for (;;) {
    co_await sleep_for(context_.env, context_.options.check);
    const std::vector<TopicPartition> ids = context_.tiered_here();
    if (context_.metadata_is_stale()) continue;
    std::map<std::string, Cleaned> before = std::exchange(cleaned_, {});
    for (const TopicPartition& id : ids) {
      const std::optional<Place> place = context_.here(id);
      if (!place || !place->owned) continue;
      const RemoteLog& remote = place->remote();
      Cleaned& cleaned = cleaned_[place->prefix()] = std::move(before[place->prefix()]);
      const RaftIndex proven = context_.writer.deletes_through();
      const Offset start = cleaned.starts.at(proven, remote.start, remote.version);
      // An upload that was under way may arrive after its records have expired, so listings are
      // repeated.
      const bool is_due = start != cleaned.start || cleaned.kept_fork != remote.keeps_fork() ||
                          context_.env.clock.mono() - cleaned.at >= context_.options.recheck;
      if (!is_due || start == Offset(0) || proven == RaftIndex(0) ||
          !context_.reconciler.is_done(*place) || context_.is_backing_off("expiry", to_string(id)))
        continue;
      const Result<Offset> end = co_await start_without_stragglers(*place, start, cleaned);
      if (end && end.value() == Offset(0)) continue;
      Result<void> outcome = ok();
      if (!end) outcome = end.error();
      if (end) outcome = co_await clean_partition(*place, end.value());
      context_.report_attempt("expiry", to_string(id), outcome);
      if (!outcome) continue;
      cleaned.start = end.value();
      cleaned.kept_fork = remote.keeps_fork();
      cleaned.at = context_.env.clock.mono();
    }
  }
}

// While space is short, a log's start rises before the stand-ins are uploaded.
Task<Result<Offset>> Garbage::start_without_stragglers(Place place, Offset start,
                                                       Cleaned& cleaned) {
  // Once tiering is turned off, no stand-in will be uploaded.
  if (!place.row().used || !place.topic().tiered()) co_return start;
  NARAD_CO_TRY(const LocalLog local, co_await context_.logs.look(place));
  const RemoteLog& remote = place.remote();
  if (local.view->stand_ins_end <= remote.end) co_return start;
  // A busy log always has later stand-ins, so an earlier start waits only for its own.
  const bool is_freed = cleaned.stand_ins_end <= remote.start;
  if (!is_freed && cleaned.stand_ins_end > remote.end) co_return Offset(0);
  cleaned.stand_ins_end = local.view->stand_ins_end;
  const Offset earlier = std::exchange(cleaned.waiting_start, start);
  co_return is_freed ? Offset(0) : earlier;
}

Task<Result<void>> Garbage::clean_partition(Place place, Offset start) {
  NARAD_CO_TRY(co_await context_.store.check());
  NARAD_CO_TRY(const std::vector<std::string> replaced, co_await store_proof(place, start));
  const std::string prefix = place.prefix();
  const RemoteLog& remote = place.remote();
  const std::string first_kept = prefix + name_before(start);
  for (std::string after; after < first_kept;) {
    NARAD_CO_TRY(const objstore::Page page, co_await context_.store.list(prefix, after));
    for (const objstore::Object& object : page.objects) {
      const std::string_view name = std::string_view(object.key).substr(prefix.size());
      const std::optional<Offset> end = end_in_name(name);
      if (!end || *end > start) continue;
      if (remote.keeps_fork() && *end > remote.fork_from && name < name_before(remote.fork_to))
        continue;
      NARAD_CO_TRY(co_await remove(object.key));
    }
    if (!page.more) break;
    after = page.objects.back().key;
  }
  for (const std::string& key : replaced) {
    NARAD_CO_TRY(co_await remove(key));
  }
  co_return ok();
}

Task<Result<std::vector<std::string>>> Garbage::store_proof(Place place, Offset start) {
  std::vector<std::string> replaced;
  if (!place.topic().freed_after_ms()) {
    // The topic may have freed records before its setting was changed.
    if (!place.row().used) co_return replaced;
    NARAD_CO_TRY(const LocalLog local, co_await context_.logs.look(place));
    if (local.view->settled_below == Offset(0)) co_return replaced;
  }
  const std::string prefix = place.prefix();
  const SettledProof own{start, context_.metastore.view()->store_writer.excused};
  NARAD_CO_TRY(const objstore::Page page,
               co_await context_.store.list(prefix, cat(prefix, kSettledNameStart)));
  bool is_stored = false;
  for (const objstore::Object& object : page.objects) {
    const std::string_view name = std::string_view(object.key).substr(prefix.size());
    const std::optional<SettledProof> proof = parse_settled_name(name);
    // A later owner may have stored a higher one. One of another history must not outlast a claim.
    if (proof && proof->claim == own.claim && proof->below >= start) {
      is_stored = true;
    } else if (name.starts_with(kSettledNameStart)) {
      replaced.push_back(object.key);
    }
  }
  if (!is_stored) {
    NARAD_CO_TRY(co_await context_.store.put(prefix + settled_name(own), objstore::content_of("")));
  }
  co_return replaced;
}

Task<Result<void>> Garbage::remove(std::string key) {
  if (context_.writer.deletes_through() == RaftIndex(0))
    co_return Error(Errc::conflict, "the store may have another writer");
  // Proof: the metastore has committed the deletion of the key's topic, or a start of its log
  // beyond the object, or a later proof is stored. This cluster has been the store's only writer
  // for a while since.
  co_return co_await context_.store.remove(std::move(key));
}

Task<void> Garbage::remove_deleted() {
  for (;;) {
    co_await sleep_for(context_.env, context_.options.check);
    const metastore::ViewPtr view = context_.metastore.view();
    if (view->store_id == 0 || !context_.writer.leads()) {
      empty_since_.clear();
      continue;
    }
    std::vector<std::string> ids;
    view->deleted.for_each([&](const auto& deleted) {
      if (deleted->has_objects && deleted->deleted_at <= context_.writer.deletes_through())
        ids.push_back(deleted->id);
    });
    for (const std::string& id : ids) {
      if (!context_.is_backing_off("deletion", id))
        context_.report_attempt("deletion", id, co_await clean_topic(id));
    }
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
    NARAD_CO_TRY(co_await remove(object.key));
  }
  if (!page.objects.empty()) co_return ok();
  metastore::Command command = metastore::ForgetObjects{deleted_id};
  NARAD_CO_TRY(metastore::require_done(co_await context_.metastore.propose(std::move(command))));
  co_return ok();
}

}  // namespace narad::tiering
