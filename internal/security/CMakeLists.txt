narad_directory(DEPS pkg/base pkg/env pkg/async pkg/json pkg/objstore internal/core/model internal/cluster/metastore
                EXT crypt
                TEST_DEPS pkg/sim)
