narad_directory(DEPS pkg/base pkg/env pkg/json pkg/raft pkg/seglog pkg/sqlite internal/model internal/wire
    internal/delivery internal/ingress internal/datadir internal/raftnode internal/metastore
    internal/transfer internal/fanout/cursors internal/salvage internal/replication/mirror
    internal/tiering/format pkg/async pkg/objstore
  EXT openssl
  TEST_DEPS pkg/sim)
