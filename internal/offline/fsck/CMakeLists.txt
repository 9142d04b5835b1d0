narad_directory(DEPS pkg/base pkg/env pkg/json pkg/raft pkg/seglog pkg/sqlite internal/core/model internal/core/wire
    internal/storage/delivery internal/messages/ingress internal/storage/datadir internal/cluster/raftnode internal/cluster/metastore
    internal/storage/transfer internal/storage/fanout_cursors internal/offline/salvage internal/replication/mirror
    internal/storage/tiering/format pkg/async pkg/objstore
  EXT openssl
  TEST_DEPS pkg/sim)
