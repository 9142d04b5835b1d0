#pragma once
// Gathers what the judge of copies (core/model/operations/record_verdict.h) needs to know about two
// logs. The functions with a file system block. A file that cannot be used proves nothing, so they
// do not fail.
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

// Adds the directory's move marker and staging record to what its log says.
LogHistory read_history(FileSystem& fs, const std::string& directory, LogHistory log);

// Compares the history of the copy in `directory` with the owner's. `copy` is as for
// read_history().
Kinship read_kinship(FileSystem& fs, const std::string& directory, LogHistory copy,
                     const LogHistory& owner);

}  // namespace narad::transfer
