#pragma once
// Notes for standard error about what a topic command means for other topics. Each note
// is whole lines, or nothing. A note is optional, so a request that fails is not an error.
#include <string>

#include "pkg/client/client.h"

namespace narad::cli {

std::string retention_text(std::int64_t ms);
// Returns how many messages `parent` has yet to copy to `child`; 0 if that is not its child.
Task<Result<std::uint64_t>> uncopied_messages(Client& client, std::string parent,
                                              std::string child);

// Says that a new replica, given as its JSON, lacks the messages that its parent already had.
std::string late_replica_note(std::string replica_json);
// Names the replicas that delete messages sooner than their parent. The topic is either of the two.
Task<std::string> shorter_replicas_note(Client& client, std::string topic_json);
// Says what deleting `parent` does to its children.
Task<std::string> children_note(Client& client, std::string parent);
// Names the topics that send their dead letters to `topic`, and the one of which it is a replica.
Task<std::string> dependants_note(Client& client, std::string topic);
// Names the children of `to`, unless the messages of the dead-letter topic `from` all came from it.
Task<std::string> redrive_copies_note(Client& client, std::string from, std::string to);

}  // namespace narad::cli
