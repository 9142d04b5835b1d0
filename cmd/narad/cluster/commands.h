#pragma once
// The group `narad cluster`, and its commands for nodes, disks and damaged partitions.
#include "cmd/narad/spec.h"

namespace narad::cli {

CommandSpec cluster_group();
CommandSpec members_command();
CommandSpec decommission_command();
CommandSpec safe_to_stop_command();
CommandSpec disks_command();
CommandSpec doctor_command();
CommandSpec store_group();
CommandSpec adopt_store_command();
CommandSpec export_command();
CommandSpec import_command();
CommandSpec features_group();
CommandSpec quarantine_command();
CommandSpec promote_replica_command();
CommandSpec verify_replicas_command();
CommandSpec reset_partition_command();

}  // namespace narad::cli
