narad_directory(
  DEPS pkg/base pkg/json pkg/http pkg/objstore internal/core/model internal/cluster/metastore
    internal/messages/interface internal/frontend/api
  EXT openssl
  TEST_DEPS pkg/sim)
