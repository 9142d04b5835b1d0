narad_directory(DEPS pkg/base)
