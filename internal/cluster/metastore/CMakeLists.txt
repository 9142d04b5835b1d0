narad_directory(DEPS pkg/base pkg/env pkg/async pkg/json pkg/jsonschema pkg/sqlite pkg/raft internal/core/model internal/cluster/raftnode TEST_DEPS pkg/sim pkg/env/real)
