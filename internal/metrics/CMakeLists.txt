narad_directory(DEPS pkg/base pkg/metrics)
