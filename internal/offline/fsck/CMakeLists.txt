narad_directory(
  DEPS pkg/base pkg/json pkg/env pkg/sim pkg/sqlite pkg/seglog pkg/objstore internal/core/model
    internal/cluster/raftnode internal/cluster/metastore internal/storage/delivery internal/storage/datadir
    internal/storage/fanout_cursors internal/storage/transfer internal/storage/tiering/format
    internal/storage/side_files internal/messages/ingress internal/replication/mirror internal/offline/salvage
  EXT openssl)
