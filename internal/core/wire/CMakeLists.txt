narad_directory(DEPS pkg/base pkg/reasons pkg/json pkg/raft internal/core/model EXT openssl)
