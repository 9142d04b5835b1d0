#pragma once
// Gathers what the judge of copies (core/model/operations/record_verdict.h) needs to know about two
// logs. The functions with a file system block. A file that cannot be used proves nothing, so they
// do not fail.
#include <optional>
#include <string>
#include <vector>

#include "internal/core/model/operations/listing.h"
#include "internal/core/model/operations/record_verdict.h"
#include "pkg/env/fs.h"
#include "pkg/seglog/marker.h"

namespace narad::transfer {

std::vector<EpochStart> epochs_of(const seglog::Markers& markers);

// `node` is the owner that has sent the listing.
LogHistory history_of(const Listing& listing, std::string node);
KeptRange kept_range_of(const Listing& listing);
// Returns KeptRange::unexplained_below for a log that begins at `first`. `names` are those in its
// directory, sorted.
Offset unexplained_below(const std::vector<std::string>& names, Offset first,
                         const std::optional<MoveMarker>& marker);
// Returns why the records in `gone`, which the owner has removed, may be needed, or "".
std::string why_needed(OffsetRange gone, const Kinship& kinship, const KeptRange& kept);

// Adds the directory's move marker and staging record to what its log says.
LogHistory read_history(FileSystem& fs, const std::string& directory, LogHistory log);

// Compares the history of the copy in `directory` with the owner's. `copy` is as for
// read_history().
Kinship read_kinship(FileSystem& fs, const std::string& directory, LogHistory copy,
                     const LogHistory& owner);

}  // namespace narad::transfer
