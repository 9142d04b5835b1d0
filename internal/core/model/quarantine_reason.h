#pragma once
// The clauses of a quarantine note that `narad fsck` reads back. A note is one line of text that is
// stored in the quarantined copy, so these words are a stored format and must not change.
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "internal/core/model/offset_range.h"

namespace narad {

// Says that the owner lacks the copy's records in `stranded`. Only a note that ends with this
// clause names all such records.
std::string stranded_clause(OffsetRange stranded);
std::optional<OffsetRange> stranded_in_note(std::string_view note);

// Returns whether the note says that the object store cannot replace a segment of the copy.
bool note_doubts_store(std::string_view note);

}  // namespace narad
