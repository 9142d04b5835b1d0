#pragma once
// Notes for standard error about the copies of a topic. Each function returns whole lines, or
// nothing. A note is optional, so a request that fails is not an error.
#include <string>

#include "pkg/client/client.h"

namespace narad::cli {

// Says that a new topic, given as its JSON, has one copy although the cluster has several members.
Task<std::string> one_copy_note(Client& client, std::string topic_json);
// Says for each node how many of the topic's replicas on it are not in sync, and why commits wait.
std::string out_of_sync_note(const client::TopicInfo& topic);

}  // namespace narad::cli
