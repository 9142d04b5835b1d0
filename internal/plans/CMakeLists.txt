narad_directory(DEPS pkg/base pkg/env pkg/async pkg/json internal/model internal/metastore internal/spread)
