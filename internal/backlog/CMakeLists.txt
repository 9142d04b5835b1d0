narad_directory(DEPS pkg/base pkg/env pkg/async internal/model internal/wire internal/peer internal/delivery
    internal/storage internal/api)
