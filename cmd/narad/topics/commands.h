#pragma once
// The commands of `narad topic`.
#include "cmd/narad/spec.h"

namespace narad::cli {

CommandSpec topic_group();
CommandSpec topic_redrive_command();

}  // namespace narad::cli
