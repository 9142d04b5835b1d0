narad_directory(DEPS pkg/base pkg/env pkg/json pkg/seglog pkg/sqlite internal/model internal/delivery
  internal/ingress internal/datadir TEST_DEPS pkg/sim)
