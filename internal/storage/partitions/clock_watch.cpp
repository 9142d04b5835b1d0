#include "internal/storage/partitions/clock_watch.h"

#include <algorithm>
#include <array>
#include <utility>

#include "internal/storage/datadir/names.h"
#include "pkg/async/task.h"
#include "pkg/base/text.h"
#include "pkg/env/fs.h"

namespace narad::storage {
namespace {

constexpr std::string_view kFilePrefix = "clock";
constexpr std::uint64_t kBytesMax = 256;
constexpr std::int64_t kMillisMax = 9'000'000'000'000;  // fits in Nanos
constexpr Nanos kWriteEvery = std::chrono::seconds(55);

using Memory = TrustedClock::Memory;

std::int64_t millis(Nanos t) { return t.count() / 1'000'000; }
std::string date(Nanos wall) { return format_rfc3339(UnixMillis(millis(wall))); }

// clock RIGHT SEEN DOUBTED MISDATED_UNTIL MISDATED_BY, in milliseconds
std::string to_text(const Memory& m) {
  return cat(kFilePrefix, ' ', millis(m.right), ' ', millis(m.seen), ' ', millis(m.doubted), ' ',
             millis(m.misdated.until), ' ', millis(m.misdated.by), '\n');
}

std::optional<Memory> parse(std::string_view text) {
  if (!text.starts_with(kFilePrefix) || !text.ends_with('\n')) return std::nullopt;
  text.remove_prefix(kFilePrefix.size());
  text.remove_suffix(1);
  std::array<Nanos, 5> numbers{};
  for (Nanos& number : numbers) {
    if (!text.starts_with(' ')) return std::nullopt;
    text.remove_prefix(1);
    const std::size_t end = std::min(text.find(' '), text.size());
    const auto read = parse_number<std::int64_t>(text.substr(0, end));
    if (!read || *read < 0 || *read > kMillisMax) return std::nullopt;
    number = std::chrono::milliseconds(*read);
    text.remove_prefix(end);
  }
  if (!text.empty()) return std::nullopt;
  return Memory{numbers[0], numbers[1], numbers[2], {numbers[3], numbers[4]}};
}

}  // namespace

ClockWatch::ClockWatch(Env& env, const std::string& data_dir, std::function<bool()> alone,
                       std::function<Answer()> heard)
    : env_(env),
      path_(join_path(data_dir, datadir::kClockName)),
      alone_(std::move(alone)),
      heard_(std::move(heard)) {}

Task<void> ClockWatch::start(bool has_topics) {
  auto read = co_await blocking(
      env_, "clock file", [&fs = env_.fs, path = path_] { return read_file(fs, path, kBytesMax); });
  const std::optional<Memory> memory = read ? parse(as_chars(read.value())) : std::nullopt;
  if (memory) {
    clock_.recall(now(), *memory);
    written_misdated_ = memory->misdated;
  } else if (!has_topics) {
    clock_.believe(now());
  }
  if (!clock_.right(Nanos(0))) {
    warned_ = true;
    // Operator: The node's `clock` file is missing.
    NARAD_LOG_WARN(env_.log,
                   "cannot verify the wall clock: nothing expires on this node until other members "
                   "confirm the time or the node has run for a day; check that NTP sets the clock",
                   {"clock", date(now().wall)});
  }
  (void)trusted();
  co_await remember();
}

bool ClockWatch::trusted() {
  const bool alone = alone_();
  if (const Answer answer = heard_();
      answer && answer->wall.value() != 0 && answer->sent_boot != last_heard_) {
    last_heard_ = answer->sent_boot;
    clock_.heard(answer->sent_boot, std::chrono::milliseconds(answer->wall.value()));
  }
  const TrustedClock::Reading reading = now();
  const std::optional<Nanos> right = clock_.right(reading.steady);
  const bool trusted = clock_.check(reading, alone);
  if (trusted && warned_) {
    warned_ = false;
    // Operator: If the node waited for a day, check that `clock` is the correct time.
    NARAD_LOG_WARN(env_.log, "the wall clock is trusted again: expiry resumes",
                   {"clock", date(reading.wall)});
  } else if (!trusted && right && !warned_ && (alone || last_heard_ || !clock_.vouches(reading))) {
    // The condition avoids a warning at every start, before the leader has responded.
    warned_ = true;
    // Operator: `by` is the source of `expected`. See [Clocks](operate/troubleshooting.md#clocks).
    NARAD_LOG_WARN(
        env_.log,
        "the wall clock differs from the expected time: nothing expires on this node until they "
        "agree; check that NTP sets the clock",
        {"clock", date(reading.wall)}, {"expected", date(*right)},
        {"by", alone ? "this node's last known time; after a day the node accepts the wall clock"
                     : "the clocks of most members"});
  }
  return trusted;
}

UnixMillis ClockWatch::reported_time() {
  (void)trusted();
  const TrustedClock::Reading reading = now();
  return UnixMillis(clock_.vouches(reading) ? millis(reading.wall) : 0);
}

void ClockWatch::forget(Nanos longest) {
  if (trusted()) clock_.forget(now().wall, longest);
}

Task<void> ClockWatch::remember() {
  const TrustedClock::Reading reading = now();
  const bool due = !written_at_ || reading.steady - *written_at_ >= kWriteEvery;
  if (!due && clock_.misdated() == written_misdated_) co_return;
  const Memory memory = clock_.memory(reading);
  auto written =
      co_await blocking(env_, "clock file", [&fs = env_.fs, path = path_, text = to_text(memory)] {
        return replace_file(fs, path, as_bytes(text));
      });
  const std::string trouble = written ? std::string() : std::string(written.error().text());
  if (written) {
    written_at_ = reading.steady;
    written_misdated_ = memory.misdated;
  } else if (trouble != trouble_) {
    // Operator: Check the disk.
    NARAD_LOG_WARN(
        env_.log,
        "cannot write the clock file: after a restart, expiry on this node may be delayed by a day",
        {"file", path_}, {"error", trouble});
  }
  trouble_ = trouble;
}

}  // namespace narad::storage
