#pragma once
// What `topic add --jobs` adds to the creation of a topic: the settings of a job queue, and its
// dead-letter topic. The status page makes the same choices in topic-actions.js.
#include <string>

#include "cmd/narad/common/session.h"

namespace narad::cli {

// Returns the arguments with the settings of a job queue for the flags that were not given.
Result<Arguments> with_job_settings(Arguments args);

// The session of the following functions has those arguments.
//
// Returns whether an earlier run has created the topic. Fails if it or its dead-letter topic has
// other settings. With --if-not-exists, only the retention and the dead-letter topic count, so that
// a queue may have been tuned since.
Task<Result<bool>> is_job_queue_complete(Session& s);
// Sends `body`, which creates the queue. A missing dead-letter topic is created only once the
// server has no other objection. Fails if that topic exists with other settings. Never deletes a
// topic.
Task<Result<client::Answer>> add_job_queue(Session& s, std::string body);

// Describes the queue and its dead-letter topic as they are now.
Task<std::string> job_queue_note(Session& s);

}  // namespace narad::cli
