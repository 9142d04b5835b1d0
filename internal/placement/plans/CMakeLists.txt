narad_directory(
  DEPS pkg/base pkg/json pkg/async internal/core/model internal/cluster/metastore internal/placement/spread)
