#include "internal/core/model/operations/record_verdict.h"

#include <algorithm>
#include <iterator>

namespace narad {
namespace {

// Two logs with the same epoch are equal until that epoch ends in one of them.
void follow_epochs(const LogHistory& copy, const LogHistory& owner, Kinship& kinship) {
  for (auto ours = copy.epochs.rbegin(); ours != copy.epochs.rend(); ++ours) {
    const auto theirs = std::ranges::find(owner.epochs, *ours);
    if (theirs == owner.epochs.end()) continue;
    if (ours != copy.epochs.rbegin()) kinship.parted_at = std::prev(ours)->at;
    if (std::next(theirs) != owner.epochs.end())
      kinship.parted_at = std::min(kinship.parted_at, std::next(theirs)->at);
    kinship.shared_end = std::min({kinship.parted_at, copy.end, owner.end, copy.epochs_known_below,
                                   owner.epochs_known_below});
    return;
  }
}

// The owner's log began as the bytes that its receipt describes.
void follow_receipt(const LogHistory& copy, const LogHistory& owner, Kinship& kinship) {
  if (!owner.marker || copy.receipt_digest != owner.marker->receipt.digest) return;
  const Offset end = std::min(owner.marker->receipt.end, owner.marker->promoted_hwm);
  kinship.shared_end = std::max(kinship.shared_end, std::min(end, kinship.parted_at));
  // A copy that was made from the owner later has those bytes too, and goes on as the owner does.
  const bool is_later = copy.staged || !copy.epochs.empty() ||
                        (copy.marker && copy.marker->move_id >= owner.marker->move_id);
  if (!is_later) kinship.parted_at = std::min(kinship.parted_at, end);
}

// A log only grows while it is open. Under another opening, its disk may have been restored.
void follow_staging(const LogHistory& copy, const LogHistory& owner, Kinship& kinship) {
  if (!copy.staged || owner.node.empty() || copy.staged->source != owner.node) return;
  if (owner.marker && owner.marker->move_id >= copy.staged->move) return;
  kinship.presumed_end = std::min({copy.end, owner.end, kinship.parted_at});
  if (owner.opening != 0 && owner.opening == copy.staged->opening)
    kinship.shared_end = std::max(kinship.shared_end, kinship.presumed_end);
}

}  // namespace

Kinship kinship_of(const LogHistory& copy, const LogHistory& owner) {
  Kinship kinship{.same_log = copy.log != LogId(0) && copy.log == owner.log};
  if (!kinship.same_log) return kinship;
  follow_epochs(copy, owner, kinship);
  follow_receipt(copy, owner, kinship);
  follow_staging(copy, owner, kinship);
  return kinship;
}

std::string_view to_string(RecordVerdict verdict) {
  constexpr std::string_view kNames[] = {"held",     "finished", "expired",
                                         "presumed", "stranded", "unproven"};
  return kNames[static_cast<std::size_t>(verdict)];
}

RecordVerdict judge(std::optional<Offset> offset, const Kinship& kinship, OwnerAnswer answer) {
  if (answer == OwnerAnswer::equal) return RecordVerdict::held;
  if (answer == OwnerAnswer::lacks || !offset || !kinship.same_log || *offset >= kinship.parted_at)
    return RecordVerdict::stranded;
  const bool is_shared = *offset < kinship.shared_end;
  if (answer == OwnerAnswer::freed && is_shared) return RecordVerdict::finished;
  if (answer == OwnerAnswer::expired && is_shared) return RecordVerdict::expired;
  if (answer == OwnerAnswer::freed && *offset < kinship.presumed_end)
    return RecordVerdict::presumed;
  return RecordVerdict::unproven;
}

}  // namespace narad
