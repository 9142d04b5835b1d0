narad_directory(DEPS pkg/base pkg/env pkg/async pkg/http pkg/sim pkg/objstore EXT asio)
