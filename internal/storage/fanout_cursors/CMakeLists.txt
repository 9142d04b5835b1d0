narad_directory(DEPS pkg/base pkg/env internal/core/model internal/cluster/metastore)
