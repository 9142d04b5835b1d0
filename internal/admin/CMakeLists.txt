narad_directory(
  DEPS pkg/base pkg/async pkg/seglog pkg/http internal/model internal/metastore internal/wire
    internal/peer internal/plans internal/cluster internal/datadir internal/moves internal/api
    internal/storage internal/moves/host internal/quarantine internal/replication
    internal/replication/repair)
