// Arbitrary bytes as `remote.list`, and its words as the names of objects in the store.
#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "internal/storage/tiering/format/chain.h"
#include "internal/storage/tiering/format/list_file.h"
#include "internal/storage/tiering/format/position.h"
#include "internal/storage/tiering/format/pulse.h"
#include "internal/storage/tiering/format/settled.h"
#include "pkg/base/assert.h"

namespace narad::tiering {
namespace {

// The cluster has written every second one of the listed pulses.
void try_pulses(const std::vector<Pulse>& listed, const Pulse& writer_object) {
  StoreWriter writer;
  for (std::size_t i = 0; i < listed.size() && writer.pulses.size() < kStorePulsesKept; i += 2)
    writer.pulses.push_back({listed[i].serial, listed[i].token, RaftIndex(i + 1)});
  for (const Pulse& pulse : listed) {
    NARAD_ASSERT(pulse_name(decode_pulse(encode_pulse(pulse)).value()) == pulse_name(pulse));
    NARAD_ASSERT(is_closing(closing_pulse(pulse)));
    NARAD_ASSERT(sighting_of(writer, pulse) != Sighting::foreign ||
                 shared_after(writer, pulse) == RaftIndex(0));
    NARAD_ASSERT(shared_after(writer, pulse).value() <= listed.size());
  }
  const std::vector<Pulse> newest = newest_pulses(listed, writer_object);
  NARAD_ASSERT(newest.size() <= kPulsesRead);
  NARAD_ASSERT(newest.empty() || std::ranges::count(newest, decisive_pulse(writer, newest)) > 0);
}

}  // namespace
}  // namespace narad::tiering

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace narad;
  using namespace narad::tiering;
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  std::vector<RemoteSegment> segments = decode_list(text).segments;
  std::vector<SettledProof> proofs;
  std::vector<Pulse> pulses;
  // The fuzzer cannot guess a line's checksum, so every word is also tried as a name.
  for (std::size_t at = 0; at < size;) {
    const std::string_view word = text.substr(at, text.find_first_of(" \n", at) - at);
    at += word.size() + 1;
    if (const auto proof = parse_settled_name(word)) proofs.push_back(*proof);
    if (const auto pulse = parse_pulse_name(word)) {
      NARAD_ASSERT(pulse_name(*pulse) == word);
      pulses.push_back(*pulse);
    }
    NARAD_ASSERT(!offset_in_position_name(word) || word.starts_with(kPositionNameStart));
    const std::optional<RemoteSegment> segment = parse_name(word);
    if (!segment) continue;
    NARAD_ASSERT(end_in_name(word) == segment->end);
    segments.push_back(*segment);
  }
  try_pulses(pulses, decode_pulse(text).value_or(Pulse()));
  const ListFile again = decode_list(encode_list(segments));
  NARAD_ASSERT(again.segments == segments && again.damaged_lines == 0);
  if (segments.empty()) return 0;
  const RemoteLog remote{.end = segments.back().end, .last = id_of(segments.back())};
  const Offset settled = settled_below(proofs);
  NARAD_ASSERT(start_after_freed(remote, segments, settled) <= std::min(settled, remote.end));
  const Chain chain = chain_of(remote, segments);
  for (std::size_t i = 1; i < chain.segments.size(); ++i) {
    NARAD_ASSERT(chain.segments[i - 1].end < chain.segments[i].end);
  }
  return 0;
}
