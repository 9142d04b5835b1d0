#pragma once
// The note for standard error about where a tiered topic's messages are. Pure.
#include <string>

#include "pkg/client/types.h"

namespace narad::cli {

// Returns one line with the local and remote bytes and the upload lag of all partitions. Returns
// nothing for a topic that is not tiered and has nothing in the object store.
std::string tiering_note(const client::TopicInfo& topic);

}  // namespace narad::cli
