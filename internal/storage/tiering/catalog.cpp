#include "internal/storage/tiering/catalog.h"

#include <algorithm>
#include <tuple>

#include "internal/core/model/disks/store_errors.h"
#include "internal/storage/partitions/partitions.h"
#include "internal/storage/tiering/format/list_file.h"

namespace narad::tiering {
namespace {

constexpr Nanos kRelistInterval = std::chrono::seconds(2);
constexpr Nanos kSaveIntervalPerSegment = std::chrono::milliseconds(10);

}  // namespace

void Catalog::Entry::learn(const std::vector<RemoteSegment>& segments) {
  std::vector<RemoteSegment> all = chain->segments;
  all.insert(all.end(), segments.begin(), segments.end());
  all.insert(all.end(), others.begin(), others.end());
  chain = std::make_shared<const Chain>(chain_of(remote, all));
  std::erase_if(all, [&](const RemoteSegment& s) {
    if (s.end > remote.end) return false;
    // The segments before a missing one join the chain again once it is found.
    return chain->complete() || s.end <= remote.start || s.end > chain->missing.to;
  });
  std::ranges::sort(all, {}, [](const RemoteSegment& s) {
    return std::tie(s.end, s.base, s.previous, s.written, s.sha256);
  });
  all.erase(std::unique(all.begin(), all.end()), all.end());
  others = std::move(all);
}

std::shared_ptr<Catalog::Entry> Catalog::entry_of(const Place& place) {
  std::shared_ptr<Entry>& entry = entries_[place.id];
  const RemoteLog& remote = place.remote();
  if (!entry || entry->incarnation != place.row().incarnation ||
      entry->remote.series != remote.series) {
    entry = std::make_shared<Entry>(env_);
    entry->incarnation = place.row().incarnation;
    entry->remote.series = remote.series;
  }
  if (remote.version > entry->remote.version) {
    entry->remote = remote;
    entry->learn({});
  }
  return entry;
}

ChainPtr Catalog::known(const Place& place) { return entry_of(place)->chain; }

void Catalog::add(const Place& place, const RemoteSegment& segment) {
  entry_of(place)->others.push_back(segment);
}

Task<ChainPtr> Catalog::stored(Place place) {
  const std::shared_ptr<Entry> entry = entry_of(place);
  if (entry->chain->complete() || entry->file_read || place.directory.empty())
    co_return entry->chain;
  auto job = [&fs = env_.fs, path = join_path(place.directory, kListName)] {
    const auto bytes = read_file(fs, path, kListBytesMax);
    return bytes ? decode_list(as_chars(bytes.value())).segments : std::vector<RemoteSegment>();
  };
  entry->learn(co_await blocking(env_, "tiering: read a list", std::move(job)));
  entry->file_read = true;
  co_return entry->chain;
}

Task<Result<ChainPtr>> Catalog::listed(Place place) {
  const std::shared_ptr<Entry> entry = entry_of(place);
  if (entry->chain->complete()) co_return entry->chain;
  auto guard = co_await entry->listing.lock();
  (void)co_await stored(place);
  if (entry->chain->complete() || env_.clock.mono() < entry->list_after) co_return entry->chain;
  // Usually only the newest segments are unknown.
  if (const Offset from = entry->chain->missing.from; from > entry->remote.start) {
    NARAD_CO_TRY(const auto newest, co_await store_.list_segments(place.prefix(), from));
    entry->learn(newest);
  }
  if (entry->chain->complete()) co_return entry->chain;
  const RaftIndex version = entry->remote.version;
  NARAD_CO_TRY(const auto all, co_await store_.list_segments(place.prefix(), Offset(0)));
  entry->learn(all);
  if (entry->chain->complete()) co_return entry->chain;
  // The listing may have passed a segment just before it was uploaded.
  if (version != entry->remote.version) co_return store_fetching();
  entry->list_after = env_.clock.mono() + kRelistInterval;
  co_return entry->chain;
}

Task<Result<void>> Catalog::save(Place place) {
  const std::shared_ptr<Entry> entry = entry_of(place);
  const RaftIndex version = entry->remote.version;
  const bool current = entry->saved == version && entry->saved_in == place.directory;
  if (current || !entry->chain->complete() || env_.clock.mono() < entry->save_after) co_return ok();
  entry->save_after =
      env_.clock.mono() +
      kSaveIntervalPerSegment * static_cast<std::int64_t>(entry->chain->segments.size());
  storage::Partitions::Work write =
      [chain = entry->chain,
       path = join_path(place.directory, kListName)](FileSystem& fs) -> Result<std::string> {
    const std::string text = encode_list(chain->segments);
    const auto present = read_file(fs, path, kListBytesMax);
    const bool same = present ? as_chars(present.value()) == text : chain->segments.empty();
    if (!same) {
      NARAD_TRY(replace_file(fs, path, as_bytes(text)));
    }
    return std::string();
  };
  NARAD_CO_TRY(co_await partitions_.in_directory(place.id, place.row(), std::move(write)));
  entry->saved = version;
  entry->saved_in = place.directory;
  co_return ok();
}

void Catalog::keep_only(const std::vector<TopicPartition>& ids) {
  std::erase_if(entries_,
                [&](const auto& entry) { return !std::ranges::binary_search(ids, entry.first); });
}

}  // namespace narad::tiering
