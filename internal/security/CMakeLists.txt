narad_directory(DEPS pkg/base pkg/env pkg/async pkg/json pkg/objstore internal/model internal/metastore
                EXT crypt
                TEST_DEPS pkg/sim)
