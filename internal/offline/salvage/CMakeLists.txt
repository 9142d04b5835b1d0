narad_directory(
  DEPS pkg/base pkg/reasons pkg/json pkg/env pkg/sqlite pkg/seglog internal/core/model
    internal/cluster/raftnode internal/storage/delivery internal/storage/datadir
    internal/storage/fanout_cursors internal/storage/transfer internal/storage/tiering/format
    internal/storage/side_files internal/messages/formats internal/messages/ingress internal/replication/mirror
  TEST_DEPS pkg/sim internal/frontend/api)
