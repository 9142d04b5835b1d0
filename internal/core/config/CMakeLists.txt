narad_directory(DEPS pkg/base pkg/json pkg/objstore internal/core/model)
