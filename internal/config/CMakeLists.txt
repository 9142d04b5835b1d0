narad_directory(DEPS pkg/base pkg/json internal/model)
