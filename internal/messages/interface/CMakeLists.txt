narad_directory(DEPS pkg/async internal/core/model internal/cluster/metastore)
