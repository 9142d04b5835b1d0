#include "internal/storage/tiering/publisher.h"

#include <algorithm>

#include "internal/storage/tiering/manifest.h"
#include "internal/storage/tiering/stored_topic.h"
#include "pkg/base/checksum.h"

namespace narad::tiering {
namespace {

constexpr int kPulsesPerPosition = 6;

}  // namespace

Task<void> Publisher::run() {
  for (;;) {
    co_await sleep_for(context_.env, context_.options.pulse / 2);
    if (context_.metadata_is_stale()) continue;
    co_await write_manifests();
    co_await write_positions();
  }
}

Task<Result<void>> Publisher::write_manifest(std::string prefix, std::string text) {
  NARAD_CO_TRY(co_await context_.store.check());
  NARAD_CO_TRY(const std::string stored, co_await read_manifest_text(context_.store, prefix));
  if (stored == text) co_return ok();
  auto job = [text = std::move(text)] { return objstore::content_of(text); };
  objstore::Content content =
      co_await blocking(context_.env, "tiering: hash a manifest", std::move(job));
  co_return co_await context_.store.put(cat(prefix, kManifestName), std::move(content));
}

Task<void> Publisher::write_manifests() {
  std::map<Incarnation, Written> before = std::exchange(manifests_, {});
  if (!context_.writer.leads() || !context_.writer.may_publish()) co_return;
  std::vector<std::string> names;
  context_.metastore.view()->topics.for_each([&](const metastore::TopicRowPtr& row) {
    // Only then does the topic's deletion remove its objects.
    if (std::ranges::any_of(row->assignments, &RemoteLog::may_have_objects, &Assignment::remote))
      names.push_back(row->topic.name);
  });
  for (const std::string& name : names) {
    const metastore::ViewPtr view = context_.metastore.view();
    const metastore::TopicRowPtr row = view->topics.get(name);
    if (!row) continue;
    Written& written = manifests_[row->topic.incarnation] = before[row->topic.incarnation];
    // Local segments wait for the manifest, so one that was lost or replaced must come back.
    if (context_.env.clock.mono() - written.checked_at >= context_.options.recheck) written = {};
    if (written.changed_at == row->changed_at || context_.is_backing_off("manifest", name))
      continue;
    std::string text = encode_manifest(*row);
    const std::uint64_t hash = xxh3(as_bytes(text), 0);
    if (hash != written.hash) {
      const Result<void> outcome = co_await write_manifest(
          topic_prefix(view->store_id, row->topic.incarnation), std::move(text));
      context_.report_attempt("manifest", name, outcome);
      if (!outcome) continue;
      written.checked_at = context_.env.clock.mono();
    }
    written = {row->changed_at, hash, written.checked_at};
  }
}

// An adoption skips the records below a position. So it is written only as late as a deletion,
// which keeps the acks on a copy of the cluster out of the store.
Task<void> Publisher::write_positions() {
  std::map<std::string, Position> before = std::exchange(positions_, {});
  for (const TopicPartition& id : context_.tiered_here()) {
    const std::optional<Place> place = context_.here(id);
    if (!place || !place->owned || !place->remote().active()) continue;
    Position& position = positions_[place->prefix()] = std::move(before[place->prefix()]);
    const auto open = context_.partitions.find_open(id);
    if (open && open->incarnation == place->row().incarnation &&
        open->by_move == place->row().owned_by_move)
      position.seen = std::max(position.seen, open->delivery->stats().frontier);
    const RaftIndex proven = context_.writer.deletes_through();
    const Offset acked = position.acked.at(proven, std::min(position.seen, place->remote().end),
                                           context_.metastore.view()->applied.next());
    const Nanos now = context_.env.clock.mono();
    const bool is_due = position.written == Offset(0) ||
                        now - position.written_at >= kPulsesPerPosition * context_.options.pulse;
    if (acked <= std::max(position.written, place->remote().start) || !is_due ||
        proven == RaftIndex(0) || context_.is_backing_off("position", to_string(id)))
      continue;
    const Result<void> outcome =
        co_await write_position(context_, place->prefix(), acked, context_.catalog.known(*place));
    context_.report_attempt("position", to_string(id), outcome);
    if (!outcome) continue;
    position.written = acked;
    position.written_at = now;
    co_await tidy_positions(*place, acked);
  }
}

Task<void> Publisher::tidy_positions(Place place, Offset written) {
  if (context_.env.clock.mono() < tidy_after_) co_return;
  const Result<void> outcome =
      co_await remove_replaced_positions(context_, place.prefix(), written);
  context_.report("old positions", to_string(place.id), outcome);
  // The refusals of a locked bucket must stay too rare for an alert.
  if (!outcome) tidy_after_ = context_.env.clock.mono() + context_.options.recheck;
}

}  // namespace narad::tiering
