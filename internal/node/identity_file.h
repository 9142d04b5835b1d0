#pragma once
// `node.json`, which says whose a data directory is (storage.md, "Data directory"). Pure.
#include <string>

#include "pkg/base/bytes.h"
#include "pkg/base/result.h"

namespace narad::node {

struct Identity;

std::string encode_identity(const Identity& identity);
// data_loss if it is damaged, unavailable if its format is another release's; both name `path`.
Result<Identity> parse_identity(const std::string& path, ByteView content);

}  // namespace narad::node
