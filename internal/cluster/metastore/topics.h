#pragma once
// Topic administration on top of a Proposer. These functions fill in the values that a proposer
// must supply (a random incarnation and the time, or the incarnation that it read), and convert
// refusals to errors.
#include <string>

#include "internal/cluster/metastore/metastore.h"

namespace narad::metastore {

// The commands as a caller fills them in. A spec lacks the incarnation and the time, and a patch
// the name and the incarnation.
using TopicSpec = CreateTopic;
using TopicPatch = UpdateTopic;

// Returns the `keep_acked` of a new topic whose request does not name it. `original` is the topic
// of which it is a replica, or null.
std::int64_t default_keep_acked(const TopicSpec& spec, const Topic* original = nullptr);
// Returns the command that creates the topic, with a random incarnation and the current time.
CreateTopic create_command(Env& env, TopicSpec spec);
// Returns the command that changes `topic`.
UpdateTopic update_command(const Topic& topic, TopicPatch patch);
// Returns the new topic. Errors: exists, invalid_argument, and those of Proposer::propose.
Task<Result<Topic>> create_topic(Env& env, Proposer& proposer, TopicSpec spec);
// Returns the changed topic. Errors: not_found, invalid_argument (the partition count does not
// grow), conflict.
Task<Result<Topic>> alter_topic(Proposer& proposer, std::string name, TopicPatch patch);
// Returns the incarnation that was deleted. Errors: not_found, conflict.
Task<Result<Incarnation>> delete_topic(Proposer& proposer, std::string name);
// Adds a schema version, whose number the caller computes as the newest plus one. Returns conflict
// if another version was added in the meantime, or if check_schema_room() fails.
Task<Result<void>> put_schema(Proposer& proposer, PutSchema version);

}  // namespace narad::metastore
