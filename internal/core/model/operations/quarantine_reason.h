#pragma once
// The clauses of a quarantine note that are read back. A note is one line of text that is
// stored in the quarantined copy, so these words are a stored format and must not change.
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "internal/core/model/operations/offset_range.h"

namespace narad {

// Says that the owner lacks the copy's records in `stranded`. Only a note that ends with this
// clause names all such records.
std::string stranded_clause(OffsetRange stranded);
std::optional<OffsetRange> stranded_in_note(std::string_view note);

// The reasons for a quarantine that programs tell apart.
enum class QuarantineReason : std::uint8_t {
  moved_on,          // the owner got its records from a third node
  cut_by_recovery,   // the copy holds bytes that recovery cut from the log
  damaged_at_owner,  // the copy has intact records that are damaged at the owner
};
// Returns the words with which a note gives the reason. Details may follow them.
std::string_view clause_of(QuarantineReason reason);
// Returns nullopt if the note gives another reason.
std::optional<QuarantineReason> reason_in_note(std::string_view note);

}  // namespace narad
