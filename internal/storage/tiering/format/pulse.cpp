#include "internal/storage/tiering/format/pulse.h"

#include <algorithm>
#include <functional>

#include "pkg/base/checksum.h"
#include "pkg/base/text.h"

namespace narad::tiering {
namespace {

constexpr std::string_view kPulseStart = "narad-writer 1 ";
constexpr std::uint64_t kClosingToken = UINT64_MAX;
constexpr std::uint64_t kClosingSerialLead = 1u << 28;  // 85 years of pulses
constexpr std::size_t kPulseNameBytes = 3 * 16 + 2;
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

std::string pulse_name(const Pulse& pulse) {
  return cat(to_hex16(~pulse.serial), '-', to_hex16(pulse.token), '-',
             to_hex16(static_cast<std::uint64_t>(pulse.written.value())));
}

std::optional<Pulse> parse_pulse_name(std::string_view name) {
  if (name.size() != kPulseNameBytes) return std::nullopt;
  const auto field = [&](std::size_t n) {
    return parse_hex16(name.substr(17 * n, 16)).value_or(0);
  };
  const Pulse pulse{~field(0), field(1), UnixMillis(static_cast<std::int64_t>(field(2)))};
  const bool valid = pulse.serial != 0 && pulse.serial < INT64_MAX && pulse_name(pulse) == name;
  return valid ? std::optional(pulse) : std::nullopt;
}

Pulse closing_pulse(const Pulse& latest) {
  return {latest.serial + kClosingSerialLead, kClosingToken, latest.written};
}

bool is_closing(const Pulse& pulse) { return pulse.token == kClosingToken; }

std::vector<Pulse> newest_pulses(std::vector<Pulse> listed, const Pulse& writer_object) {
  if (writer_object.serial != 0 && !is_closing(writer_object)) listed.push_back(writer_object);
  std::ranges::sort(listed, std::greater(), &Pulse::serial);
  listed.resize(std::min(listed.size(), kPulsesRead));
  return listed;
}

Pulse decisive_pulse(const StoreWriter& writer, const std::vector<Pulse>& newest) {
  if (newest.empty()) return {};
  if (sighting_of(writer, newest.front()) == Sighting::stale) return newest.front();
  const auto excused = std::ranges::find(newest, writer.excused, &Pulse::token);
  for (const Pulse& pulse : newest) {
    if (excused != newest.end() && pulse.serial <= excused->serial) break;
    if (sighting_of(writer, pulse) == Sighting::foreign) return pulse;
  }
  return newest.front();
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
