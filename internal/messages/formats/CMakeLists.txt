narad_directory(DEPS pkg/base pkg/json pkg/http internal/core/model)
