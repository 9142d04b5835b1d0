narad_directory(DEPS pkg/base pkg/json pkg/raft internal/model EXT openssl)
