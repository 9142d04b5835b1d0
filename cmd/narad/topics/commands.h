#pragma once
// The commands of `narad topic`.
#include "cmd/narad/spec.h"

namespace narad::cli {

CommandSpec topic_group();
CommandSpec topic_peek_command();
CommandSpec topic_purge_command();
CommandSpec topic_redrive_command();

}  // namespace narad::cli
