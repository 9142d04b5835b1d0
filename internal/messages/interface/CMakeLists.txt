narad_directory(DEPS pkg/base pkg/async internal/core/model internal/cluster/metastore)
