narad_directory(
  DEPS pkg/base pkg/env pkg/async pkg/http pkg/seglog internal/core/model internal/core/wire internal/cluster/metastore
    internal/cluster/peer internal/storage/datadir internal/storage/delivery internal/storage/fanout_cursors
    internal/storage/partitions internal/storage/tiering internal/messages/interface internal/messages/broker
    internal/placement/planner)
