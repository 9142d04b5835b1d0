#pragma once
// The first part of the demo: a node's disk is destroyed under load, and the other two nodes
// deliver every message. It runs on a cluster of its own, with the default settings. Blocks.
#include <string>
#include <vector>

#include "cmd/narad-demo/input.h"
#include "pkg/base/result.h"

namespace narad::demo {

// `binary` is the path of narad. Fails unless every accepted message is delivered intact while the
// node is down, and the node then catches up from an empty directory.
Result<void> destroy_a_disk(const std::string& binary, const std::vector<Item>& items);

}  // namespace narad::demo
