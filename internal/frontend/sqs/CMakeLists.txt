narad_directory(
  DEPS pkg/base pkg/env pkg/async pkg/json pkg/http pkg/objstore internal/core/model internal/cluster/metastore
    internal/security internal/messages/interface internal/frontend/api
  EXT openssl
  TEST_DEPS pkg/sim)
