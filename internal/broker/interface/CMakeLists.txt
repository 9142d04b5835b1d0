narad_directory(DEPS pkg/async internal/model internal/metastore)
