narad_directory(
  DEPS pkg/base pkg/env pkg/async pkg/json pkg/http pkg/objstore internal/model internal/metastore
    internal/security internal/broker/interface internal/api
  EXT openssl
  TEST_DEPS pkg/sim)
