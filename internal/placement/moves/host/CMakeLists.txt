narad_directory(
  DEPS pkg/base pkg/json pkg/async pkg/http pkg/metrics internal/core/model internal/core/wire
    internal/core/config internal/cluster/metastore internal/cluster/peer internal/storage/partition_log
    internal/storage/datadir internal/storage/fanout_cursors internal/storage/transfer
    internal/storage/partitions internal/placement/moves
  TEST_DEPS pkg/sim internal/core/metrics internal/storage/delivery internal/messages/broker
  SWEEPS MoveOntoANode.*EveryDiskCall*)
