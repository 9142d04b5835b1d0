#include "internal/storage/partitions/clock_jumps.h"

#include <algorithm>

#include "pkg/base/assert.h"
#include "pkg/base/text.h"

namespace narad::storage {
namespace {

constexpr std::int64_t kJumpMinMs = ClockSetback::kToleranceMs;
constexpr std::int64_t kJumpMaxMs = 9'000'000'000'000;

// Returns the numbers after `name`, or none if the line has anything else.
std::vector<std::int64_t> numbers_after(std::string_view name, std::string_view line) {
  if (!line.starts_with(name)) return {};
  std::vector<std::int64_t> numbers;
  for (line.remove_prefix(name.size()); !line.empty();) {
    const std::size_t end = std::min(line.find(' ', 1), line.size());
    const auto number = parse_number<std::int64_t>(line.substr(1, end - 1));
    if (line.front() != ' ' || !number || *number < 0 || *number > kJumpMaxMs) return {};
    numbers.push_back(*number);
    line.remove_prefix(end);
  }
  return numbers;
}

}  // namespace

void ClockJumps::stepped(Change step) {
  const std::int64_t back_ms = step.before.value() - step.after.value();
  if (back_ms <= kJumpMinMs) return went_forward({step.after, -back_ms});
  if (Jump* jump = jump_of(back_ms)) undo(*jump, {jump->to, step.before, step.after, back_ms});
}

void ClockJumps::restarted(Change gap) {
  const std::int64_t back_ms = gap.before.value() - gap.after.value();
  if (back_ms <= kJumpMinMs) return went_forward({gap.after, -back_ms});
  Jump* jump = jump_of(back_ms);
  if (jump == nullptr) return;
  // The step was larger than it looks, by the downtime, which is known only if the step has undone
  // the jump. If that guess is wrong, it shortens waits by no more than the clock's own error.
  const bool undoes = jump->by_ms - back_ms <= std::min(back_ms, kDowntimeMaxMs);
  undo(*jump,
       {jump->to, gap.before.plus(kUnsavedMaxMs), gap.after, undoes ? jump->by_ms : back_ms});
}

void ClockJumps::went_forward(Jump jump) {
  if (jump.by_ms <= kJumpMinMs) return;
  // The setback may have been the error, and this its correction.
  if (2 * jump.by_ms >= setback_.by_ms) setback_ = {};
  if (jumps_.size() == kJumpsMax) jumps_.erase(std::ranges::min_element(jumps_, {}, &Jump::by_ms));
  // The clock was read a moment after the jump.
  jumps_.push_back({std::max(jump.to.plus(-kJumpMinMs), UnixMillis(0)), jump.by_ms});
}

ClockJumps::Jump* ClockJumps::jump_of(std::int64_t back_ms) {
  const auto found = std::find_if(jumps_.rbegin(), jumps_.rend(), [back_ms](const Jump& jump) {
    return jump.by_ms + kJumpMinMs >= back_ms;
  });
  return found != jumps_.rend() ? &*found : nullptr;
}

void ClockJumps::undo(Jump& jump, const ClockSetback& setback) {
  // A larger setback stays while its dates are in the future.
  if (setback.by_ms >= setback_.by_ms || setback_.until < setback.to) setback_ = setback;
  jump.by_ms -= setback.by_ms;
  std::erase_if(jumps_, [](const Jump& rest) { return rest.by_ms <= kJumpMinMs; });
}

std::string ClockJumps::to_text() const {
  std::string text;
  for (const Jump& jump : jumps_) text += cat("jump ", jump.to.value(), ' ', jump.by_ms, '\n');
  if (setback_.by_ms == 0) return text;
  return cat(text, "setback ", setback_.from.value(), ' ', setback_.until.value(), ' ',
             setback_.to.value(), ' ', setback_.by_ms, '\n');
}

ClockJumps ClockJumps::parse(std::string_view text) {
  ClockJumps out;
  while (!text.empty()) {
    const std::size_t end = text.find('\n');
    if (end == std::string_view::npos) return {};
    const std::vector<std::int64_t> jump = numbers_after("jump", text.substr(0, end));
    const std::vector<std::int64_t> back = numbers_after("setback", text.substr(0, end));
    if (jump.size() == 2 && jump[1] > kJumpMinMs && out.jumps_.size() < kJumpsMax) {
      out.jumps_.push_back({UnixMillis(jump[0]), jump[1]});
    } else if (back.size() == 4 && back[3] > kJumpMinMs) {
      out.setback_ = {UnixMillis(back[0]), UnixMillis(back[1]), UnixMillis(back[2]), back[3]};
    } else {
      return {};
    }
    text.remove_prefix(end + 1);
  }
  return out;
}

void ClockJumps::check_invariants() const {
  NARAD_ASSERT(jumps_.size() <= kJumpsMax);
  for (const Jump& jump : jumps_) NARAD_ASSERT(jump.by_ms > kJumpMinMs);
  NARAD_ASSERT(setback_ == ClockSetback() || setback_.by_ms > kJumpMinMs);
}

}  // namespace narad::storage
