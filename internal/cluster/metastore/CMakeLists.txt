narad_directory(
  DEPS pkg/base pkg/reasons pkg/json pkg/env pkg/async pkg/sqlite pkg/jsonschema internal/core/model
    internal/cluster/raftnode
  TEST_DEPS pkg/env/real pkg/sim)
