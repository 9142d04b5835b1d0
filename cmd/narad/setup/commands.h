#pragma once
// The commands that create the files of a cluster and install them on a node.
#include "cmd/narad/spec.h"

namespace narad::cli {

CommandSpec cluster_init_command();
CommandSpec config_install_command();

}  // namespace narad::cli
