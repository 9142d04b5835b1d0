#pragma once
// The format of `node.json`, which records the node, cluster and disks that a data directory
// belongs to. Pure: does no I/O.
#include <string>

#include "pkg/base/bytes.h"
#include "pkg/base/result.h"

namespace narad::datadir {

struct Identity;

std::string encode_identity(const Identity& identity);

// Errors: data_loss if the content is damaged, unavailable if it has an unknown format version.
// The error text is only the cause, such as "no node_id" or "format version 2".
Result<Identity> decode_identity(ByteView content);

// Like decode_identity(), but the error text names `path` and tells the operator what to do.
Result<Identity> parse_identity(const std::string& path, ByteView content);

}  // namespace narad::datadir
