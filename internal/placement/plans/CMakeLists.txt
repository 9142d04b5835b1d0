narad_directory(DEPS pkg/base pkg/env pkg/async pkg/json internal/core/model internal/cluster/metastore internal/placement/spread)
