#pragma once
// The last part of the demo: a force-promote strands records, `narad fsck` shows them, and a
// salvage returns them. It runs on a cluster of its own, whose timeouts are shortened. Blocks.
#include <string>

#include "pkg/base/result.h"

namespace narad::demo {

// `binary` is the path of narad. Fails unless every accepted message is delivered exactly once.
Result<void> strand_and_salvage(const std::string& binary);

}  // namespace narad::demo
