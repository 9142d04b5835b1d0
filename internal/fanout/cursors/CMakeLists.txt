narad_directory(DEPS pkg/base pkg/env internal/model internal/metastore internal/wire)
