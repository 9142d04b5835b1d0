# Tests of the built binary, as processes of their own.
narad_directory(DEPS pkg/base EXT json gtest TEST_DEPS pkg/env/real pkg/http pkg/config TEST_EXT sqlite3
  TEST_TIMEOUT 600 TEST_LABELS e2e EXTRA_TESTS MovesMatrix.TheChosen* LONG_TESTS Upgrade.*)
