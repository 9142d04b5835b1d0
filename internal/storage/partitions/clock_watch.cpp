#include "internal/storage/partitions/clock_watch.h"

#include <algorithm>
#include <array>
#include <utility>

#include "internal/storage/datadir/names.h"
#include "pkg/async/task.h"
#include "pkg/async/timeout.h"
#include "pkg/base/text.h"
#include "pkg/env/fs.h"

namespace narad::storage {
namespace {

constexpr std::string_view kFilePrefix = "clock";
constexpr std::uint64_t kBytesMax = 1024;
constexpr std::int64_t kMillisMax = 9'000'000'000'000;  // fits in Nanos
constexpr Nanos kWriteEvery = std::chrono::seconds(55);
constexpr Nanos kWriteRetry = std::chrono::seconds(5);
constexpr Nanos kClockTick = std::chrono::seconds(1);
constexpr Nanos kConfirmationAgeMax = std::chrono::minutes(1);
static_assert(std::chrono::milliseconds(ClockJumps::kUnsavedMaxMs) >= 2 * kWriteEvery);

using Memory = TrustedClock::Memory;

std::int64_t millis(Nanos t) { return t.count() / 1'000'000; }
std::string date(Nanos wall) { return format_rfc3339(UnixMillis(millis(wall))); }

// The file's first line: clock RIGHT SEEN DOUBTED MISDATED_UNTIL MISDATED_BY, in milliseconds. The
// lines of ClockJumps may follow.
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

ClockWatch::ClockWatch(Env& env, const Clock& machine, const std::string& data_dir,
                       std::function<bool()> alone, std::function<Answer()> heard)
    : env_(env),
      machine_(machine),
      path_(join_path(data_dir, datadir::kClockName)),
      confirmation_path_(join_path(data_dir, datadir::kClockConfirmedName)),
      alone_(std::move(alone)),
      heard_(std::move(heard)) {}

Task<void> ClockWatch::start(bool has_topics) {
  auto read = co_await blocking(
      env_, "clock file", [&fs = env_.fs, path = path_] { return read_file(fs, path, kBytesMax); });
  const std::string_view text = read ? as_chars(read.value()) : std::string_view();
  const std::string_view first_line = text.substr(0, text.find('\n') + 1);
  if (const std::optional<Memory> memory = parse(first_line)) {
    checked_ = now();
    clock_.recall(checked_, *memory);
    jumps_ = written_jumps_ = ClockJumps::parse(text.substr(first_line.size()));
    jumps_.restarted({UnixMillis(millis(memory->seen)), UnixMillis(millis(checked_.wall))});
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
  co_await remember();
}

// The readings are repeated if the process was held up between them.
TrustedClock::Reading ClockWatch::now() const {
  for (;;) {
    const Nanos steady = machine_.boot(), wall = machine_.wall(), used = env_.clock.wall();
    if (machine_.boot() - steady < kClockTick / 2) return {steady, wall, used - wall};
  }
}

Task<void> ClockWatch::run(std::function<void()> stepped) {
  for (;;) {
    co_await sleep_for(env_, kClockTick);
    if (!trusted() && (alone_() || !clock_.vouches(checked_))) co_await take_confirmation();
    if (std::exchange(stepped_, false)) stepped();
    co_await remember();
  }
}

Task<void> ClockWatch::take_confirmation() {
  const auto created = co_await blocking(
      env_, "clock confirmation", [&fs = env_.fs, path = confirmation_path_]() -> Result<Nanos> {
        NARAD_TRY(const FileStat file, fs.stat(path));
        // Proof: only the file's time matters, and it counts once.
        NARAD_TRY(fs.remove(path));
        return Nanos(
            std::chrono::milliseconds(std::clamp<std::int64_t>(file.mtime.value(), 0, kMillisMax)));
      });
  // A file from before a step of the clock confirms another time.
  if (!created || trusted() ||
      std::chrono::abs(checked_.wall - created.value()) > kConfirmationAgeMax)
    co_return;
  // The confirmation stands for the day of doubt, and has the same effect on the ages of files.
  constexpr Nanos kDay = TrustedClock::kDoubtMax;
  if (alone_()) {
    (void)clock_.check({checked_.steady + kDay, checked_.wall + kDay, checked_.correction}, true);
  } else {
    clock_.confirm();
  }
  check_clocks();
  stepped_ = true;
  write_due_ = Nanos::min();
}

// Members date records by the cluster's time, which does not jump.
void ClockWatch::follow_jumps(TrustedClock::Reading last, bool alone) {
  if (!alone && last_heard_) {
    jumps_ = {};
    return;
  }
  const Nanos expected = last.wall + last.correction + (checked_.steady - last.steady);
  jumps_.stepped(
      {UnixMillis(millis(expected)), UnixMillis(millis(checked_.wall + checked_.correction))});
}

ClockSetback ClockWatch::setback() {
  check_clocks();
  return alone_() ? jumps_.setback() : ClockSetback();
}

bool ClockWatch::trusted() {
  check_clocks();
  return trusted_;
}

void ClockWatch::check_clocks() {
  const bool alone = alone_();
  const Answer answer = heard_();
  if (answer && answer->latest.value() > 0 && answer->latest.value() <= kMillisMax)
    clock_.heard_latest(answer->received_boot, std::chrono::milliseconds(answer->latest.value()));
  if (answer && answer->wall.value() != 0 && answer->sent_boot != last_heard_) {
    last_heard_ = answer->sent_boot;
    clock_.heard(answer->sent_boot, std::chrono::milliseconds(answer->wall.value()));
  }
  const TrustedClock::Reading reading = now(), last = std::exchange(checked_, reading);
  const Nanos step = (reading.wall - reading.steady) - (last.wall - last.steady);
  if (std::max(std::chrono::abs(step), std::chrono::abs(reading.correction - last.correction)) >
      TrustedClock::kNegligible)
    stepped_ = true;
  follow_jumps(last, alone);
  const std::optional<Nanos> right = clock_.right(reading.steady);
  trusted_ = clock_.check(reading, alone);
  if (trusted_ && warned_) {
    warned_ = false;
    // Operator: If the node waited for a day, check that `clock` is the correct time.
    NARAD_LOG_WARN(env_.log, "the wall clock is trusted again: expiry resumes",
                   {"clock", date(reading.wall)});
  } else if (!trusted_ && right && !warned_ && (alone || last_heard_ || !clock_.vouches(reading))) {
    // The condition avoids a warning at every start, before the leader has responded.
    warned_ = true;
    // Operator: The field `by` says where the time in `expected` comes from. See
    // [Clocks](operate/troubleshooting.md#clocks).
    NARAD_LOG_WARN(
        env_.log,
        "the wall clock differs from the expected time: nothing expires on this node until they "
        "agree; check that NTP sets the clock",
        {"clock", date(reading.wall)}, {"expected", date(*right)},
        {"by", alone ? "this node's last known time; after a day the node accepts the wall clock"
                     : "the clocks of most members"});
  }
}

UnixMillis ClockWatch::reported_time() {
  check_clocks();
  return UnixMillis(clock_.vouches(checked_) ? millis(checked_.wall) : 0);
}

UnixMillis ClockWatch::latest_time() const {
  return UnixMillis(millis(std::max(env_.clock.wall(), reference_time())));
}

// It uses the reading that was checked, because the clock may step at any moment.
std::optional<UnixMillis> ClockWatch::expiry_time(std::int64_t retention_ms) {
  if (!trusted()) return std::nullopt;
  return misdated().age_at(UnixMillis(millis(checked_.wall + checked_.correction)), retention_ms);
}

void ClockWatch::forget(Nanos longest) {
  if (trusted()) clock_.forget(checked_.wall, longest);
}

bool ClockWatch::must_remember() {
  check_clocks();
  // A disk that cannot take the file must not stop the partitions of other disks.
  if (!trouble_.empty() && checked_.steady < write_due_) return false;
  const TrustedClock::Misdated misdated = clock_.memory(checked_).misdated;
  return jumps_ != written_jumps_ || misdated.until > written_misdated_.until ||
         misdated.by > written_misdated_.by + TrustedClock::kNegligible;
}

Task<void> ClockWatch::remember() {
  const auto turn = co_await writing_.lock();
  if (!must_remember() && checked_.steady < write_due_) co_return;
  const Nanos steady = checked_.steady;
  Memory memory = clock_.memory(checked_);
  // An error that lasts also affects the files that are written before the next call.
  if (memory.misdated.by > Nanos(0) && memory.misdated.until >= checked_.wall)
    memory.misdated.until += 2 * kWriteEvery;
  const ClockJumps jumps = jumps_;
  auto job = [&fs = env_.fs, path = path_, text = to_text(memory) + jumps.to_text()] {
    return replace_file(fs, path, as_bytes(text));
  };
  auto written = co_await blocking(env_, "clock file", std::move(job));
  const std::string trouble = written ? std::string() : std::string(written.error().text());
  write_due_ = steady + (written ? kWriteEvery : kWriteRetry);
  if (written) {
    written_misdated_ = memory.misdated;
    written_jumps_ = jumps;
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
