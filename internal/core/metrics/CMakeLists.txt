narad_directory(DEPS pkg/metrics)
