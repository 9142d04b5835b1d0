narad_directory(DEPS internal/node pkg/sim)
