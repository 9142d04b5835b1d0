narad_directory(DEPS pkg/base pkg/async pkg/client)
