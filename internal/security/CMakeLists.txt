narad_directory(
  DEPS pkg/base pkg/json pkg/env pkg/async pkg/objstore internal/core/model internal/cluster/metastore
  EXT crypt
  TEST_DEPS pkg/sim)
