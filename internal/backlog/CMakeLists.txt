narad_directory(
  DEPS pkg/base pkg/env pkg/async pkg/seglog internal/model internal/delivery internal/wire
    internal/peer internal/api internal/storage)
