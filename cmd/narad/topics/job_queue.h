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
// Creates the dead-letter topic, unless the queue has none. Fails if it exists with other settings.
// Returns whether this call has created it.
Task<Result<bool>> add_dead_letter_topic(Session& s);
// Deletes the dead-letter topic that this run has created, after the queue's creation has ended in
// `failure`. If the topic may be needed, it stays, and the user gets a notice.
Task<void> take_back_dead_letter_topic(Session& s, Error failure);

// Describes the queue and its dead-letter topic as they are now.
Task<std::string> job_queue_note(Session& s);

}  // namespace narad::cli
