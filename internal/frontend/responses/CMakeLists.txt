narad_directory(DEPS pkg/base pkg/json internal/core/model internal/core/wire)
