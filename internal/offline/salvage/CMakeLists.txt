narad_directory(DEPS pkg/base pkg/env pkg/json pkg/seglog pkg/sqlite pkg/raft internal/core/model internal/core/wire
  internal/cluster/raftnode internal/storage/delivery internal/messages/ingress internal/storage/datadir
  internal/storage/transfer internal/storage/fanout_cursors internal/frontend/api internal/replication/mirror
  internal/storage/tiering/format
  TEST_DEPS pkg/sim)
