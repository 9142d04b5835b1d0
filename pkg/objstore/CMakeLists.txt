narad_directory(DEPS pkg/base pkg/env pkg/async pkg/http pkg/json EXT asio expat openssl
  TEST_DEPS pkg/env/real pkg/sim pkg/objstore/sim TEST_TIMEOUT 300
  EXTRA_TESTS *Minio* *LongListing*RealDirectory)
