narad_directory(DEPS pkg/base cmd/flags cmd/narad/e2e EXT json)
