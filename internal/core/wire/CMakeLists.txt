narad_directory(DEPS pkg/base pkg/json pkg/raft internal/core/model EXT openssl)
