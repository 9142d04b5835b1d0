#pragma once
// Reads a node's `mirror` directory, which holds records of other nodes' ingress WALs, as if it
// were a WAL without a checkpoint. Blocking and read-only.
#include "internal/offline/salvage/wal_reader.h"

namespace narad::salvage {

// Returns whether a directory with these entries holds mirror files. One that is called `mirror`
// may also be empty, as it is once every record has been dispatched.
bool is_mirror(std::string_view directory, const std::vector<std::string>& names);

// Lists the files, oldest first. `names` are the entries of the directory.
Wal describe_mirror(const std::string& directory, const std::vector<std::string>& names);

// The part of read_wal() for a mirror. For each file, it returns the gaps, and then the records in
// sequence order. A record that is stored more than once is returned once; this takes about a bit
// of memory for each sequence. Gaps have no sequences, because a mirror holds only some of them.
std::unique_ptr<Reader> read_mirror(FileSystem& fs, Wal mirror, Position from);

}  // namespace narad::salvage
