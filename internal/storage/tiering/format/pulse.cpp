#include "internal/storage/tiering/format/pulse.h"

#include <algorithm>

#include "pkg/base/checksum.h"
#include "pkg/base/text.h"

namespace narad::tiering {
namespace {

constexpr std::string_view kPulseStart = "narad-writer 1 ";
// The members notice an outage of the store, and its end, up to a period apart.
constexpr int kLoneFailuresMax = 4;

// Returns how many pulses were recorded after `read`, or nullopt if it is none of the cluster's.
std::optional<std::size_t> age_of(const StoreWriter& writer, const Pulse& read) {
  const auto found = std::ranges::find_if(writer.pulses, [&](const StorePulse& pulse) {
    return pulse.serial == read.serial && pulse.token == read.token;
  });
  if (found == writer.pulses.end()) return std::nullopt;
  return static_cast<std::size_t>(writer.pulses.end() - found - 1);
}

}  // namespace

std::string encode_pulse(const Pulse& pulse) {
  std::string text =
      cat(kPulseStart, pulse.serial, ' ', to_hex16(pulse.token), ' ', pulse.written, ' ');
  text += to_hex16(xxh3(as_bytes(text), 0));
  text.resize(kPulseBytes - 1, ' ');
  return text + '\n';
}

std::optional<Pulse> decode_pulse(std::string_view text) {
  std::string_view rest = text.substr(std::min(text.size(), kPulseStart.size()));
  const auto next_word = [&rest] {
    const std::string_view word = rest.substr(0, rest.find(' '));
    rest.remove_prefix(std::min(rest.size(), word.size() + 1));
    return word;
  };
  Pulse pulse;
  pulse.serial = parse_number<std::uint64_t>(next_word()).value_or(0);
  pulse.token = parse_hex16(next_word()).value_or(0);
  pulse.written = UnixMillis(parse_number<std::int64_t>(next_word()).value_or(0));
  const bool valid = pulse.serial != 0 && pulse.serial < INT64_MAX && encode_pulse(pulse) == text;
  return valid ? std::optional(pulse) : std::nullopt;
}

Sighting sighting_of(const StoreWriter& writer, const Pulse& read) {
  if (const std::optional<std::size_t> age = age_of(writer, read)) {
    if (*age == 0) return Sighting::latest;
    return *age == 1 ? Sighting::recent : Sighting::stale;
  }
  if (read.serial == 0) return writer.pulses.size() <= 1 ? Sighting::recent : Sighting::ancient;
  if (read.token == writer.excused) return Sighting::recent;
  const bool is_old =
      writer.pulses.size() == kStorePulsesKept && read.serial < writer.pulses.front().serial;
  return is_old ? Sighting::ancient : Sighting::foreign;
}

// A member whose store was copied after one pulse reports that once two more are recorded.
RaftIndex shared_after(const StoreWriter& writer, const Pulse& read) {
  const std::optional<std::size_t> age = age_of(writer, read);
  if (!age || *age + 3 > writer.pulses.size()) return RaftIndex(0);
  return writer.pulses[writer.pulses.size() - *age - 3].index;
}

void FaultTracker::note(std::string_view seen, Others others) {
  // If as many members see an old pulse as a new one, either store may be the wrong one.
  const bool alone =
      seen == store_fault::kStale ? others.healthy > others.stale + 1 : others.healthy > 0;
  alone_ = !seen.empty() && alone ? alone_ + 1 : 0;
  const bool unusable =
      alone_ >= kLoneFailuresMax || (alone_ > 0 && fault_ == store_fault::kUnusable);
  fault_ = unusable ? store_fault::kUnusable : seen;
}

}  // namespace narad::tiering
