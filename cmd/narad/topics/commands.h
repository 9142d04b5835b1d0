#pragma once
// The commands of `narad topic`.
#include "cmd/narad/spec.h"

namespace narad::cli {

CommandSpec topic_group();
CommandSpec topic_peek_command();
CommandSpec topic_message_command();
CommandSpec topic_delete_message_command();
CommandSpec topic_reschedule_command();
CommandSpec topic_pause_command();
CommandSpec topic_resume_command();
CommandSpec topic_consumers_command();
CommandSpec topic_keys_command();
CommandSpec topic_causes_command();
CommandSpec topic_purge_command();
CommandSpec topic_discard_command();
CommandSpec topic_redrive_command();

}  // namespace narad::cli
