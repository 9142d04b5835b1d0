narad_directory(DEPS pkg/base pkg/env pkg/async internal/model internal/wire internal/peer internal/metastore
    internal/cluster internal/datadir internal/storage internal/moves/host internal/quarantine internal/api)
