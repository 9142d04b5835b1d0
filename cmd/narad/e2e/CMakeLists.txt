# End-to-end tests, which run the built binary in child processes.
narad_directory(DEPS pkg/base EXT json gtest openssl TEST_DEPS pkg/env/real pkg/http internal/core/config internal/core/model
    internal/cluster/metastore pkg/objstore
  TEST_EXT sqlite3
  TEST_TIMEOUT 600 TEST_LABELS e2e EXTRA_TESTS MovesMatrix.TheChosen* DelayChild.ParentWithAFullWindow*
    *Minio* ClientsPage.*ThreeLanguages* Intermediate/StoredRelease.*
  LONG_TESTS RollingUpgrade.* StoppedUpgrade.*)
