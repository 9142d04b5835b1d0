#include "internal/core/model/operations/quarantine_reason.h"

#include "pkg/base/text.h"

namespace narad {
namespace {

constexpr std::string_view kStrandedWords = "; records stranded above that: ";

}  // namespace

std::string stranded_clause(OffsetRange stranded) {
  return cat("it extends to offset ", stranded.to, ", but the owner confirms only up to ",
             stranded.from, kStrandedWords, stranded.to.minus(stranded.from));
}

std::optional<OffsetRange> stranded_in_note(std::string_view note) {
  const std::size_t at = note.find(kStrandedWords);
  if (at == note.npos) return std::nullopt;
  const std::string_view before = note.substr(0, at);
  const auto from = parse_number<std::uint64_t>(before.substr(before.rfind(' ') + 1));
  const auto count = parse_number<std::uint64_t>(note.substr(at + kStrandedWords.size()));
  if (!from || !count || *count == 0 || *count > UINT64_MAX - *from) return std::nullopt;
  return OffsetRange{Offset(*from), Offset(*from + *count)};
}

std::string_view clause_of(QuarantineReason reason) {
  switch (reason) {
    case QuarantineReason::moved_on:
      return "the owner got its records from node ";
    case QuarantineReason::cut_by_recovery:
      return "holds data that recovery cut from the log";
    case QuarantineReason::damaged_at_owner:
      return "damaged at the owner and intact here: ";
  }
  return {};
}

std::optional<QuarantineReason> reason_in_note(std::string_view note) {
  using enum QuarantineReason;
  for (const QuarantineReason reason : {moved_on, cut_by_recovery, damaged_at_owner}) {
    if (note.find(clause_of(reason)) != note.npos) return reason;
  }
  return std::nullopt;
}

}  // namespace narad
