narad_directory(
  DEPS pkg/base pkg/reasons pkg/json pkg/env pkg/async pkg/http pkg/objstore internal/core/model
    internal/messages/formats
  TEST_DEPS pkg/sim)
