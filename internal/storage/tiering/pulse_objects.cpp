#include "internal/storage/tiering/pulse_objects.h"

#include "internal/core/model/disks/store_errors.h"
#include "pkg/base/text.h"

namespace narad::tiering {

namespace {

// A bucket that only releases up to 0.13.0 have written to has no other pulse.
Task<Result<SeenPulses>> read_writer_object(ClusterStore& store, std::uint64_t store_id) {
  const std::string key = writer_key(store_id);
  const auto text = co_await store.get(key, {0, kPulseBytes});
  if (!text && text.error().code() == Errc::not_found) co_return SeenPulses{};
  if (!text) {
    // A closed writer object grows old, so a rule may archive it. It then counts as damaged.
    const auto found = co_await store.head(key);
    if (!found || (found.value().bytes >= kPulseBytes && !found.value().is_archived()))
      co_return text.error();
  } else if (const std::optional<Pulse> pulse = decode_pulse(text.value())) {
    co_return SeenPulses{{*pulse}, *pulse};
  }
  co_return SeenPulses{{}, {}, true};
}

}  // namespace

// The writer object is closed after the first pulse object is written, so it is read first.
Task<Result<SeenPulses>> read_pulses(ClusterStore& store, std::uint64_t store_id) {
  NARAD_CO_TRY(SeenPulses seen, co_await read_writer_object(store, store_id));
  NARAD_CO_TRY(auto listed, co_await list_pulses(store, pulse_prefix(store_id), kPulsesRead));
  seen.newest = newest_pulses(std::move(listed), seen.writer_object);
  co_return seen;
}

Task<Result<Pulse>> read_newest_pulse(ClusterStore& store, std::uint64_t store_id) {
  NARAD_CO_TRY(const SeenPulses seen, co_await read_pulses(store, store_id));
  if (!seen.newest.empty()) co_return seen.newest.front();
  if (seen.damaged)
    co_return store_error(Errc::data_loss, cat(writer_key(store_id), " is damaged"));
  co_return Pulse{};
}

Task<Result<std::vector<Pulse>>> list_pulses(ClusterStore& store, std::string prefix,
                                             std::size_t count) {
  std::vector<Pulse> pulses;
  for (std::string after;;) {
    NARAD_CO_TRY(const objstore::Page page, co_await store.list(prefix, after, count));
    for (const objstore::Object& object : page.objects) {
      if (const auto pulse = parse_pulse_name(std::string_view(object.key).substr(prefix.size())))
        pulses.push_back(*pulse);
      if (pulses.size() == count) co_return pulses;
    }
    if (!page.more) co_return pulses;
    after = page.objects.back().key;
  }
}

}  // namespace narad::tiering
