narad_directory(DEPS pkg/base pkg/env pkg/json pkg/seglog pkg/sqlite pkg/raft internal/model internal/wire
  internal/raftnode internal/delivery internal/ingress internal/datadir
  internal/transfer internal/fanout/cursors internal/api internal/replication/mirror
  internal/tiering/format
  TEST_DEPS pkg/sim)
