#pragma once
// Unpacks the stores that earlier releases wrote (see testdata/compat/README.md).
#include <gtest/gtest.h>

#include <filesystem>
#include <string>

#include "cmd/narad/e2e/child.h"

namespace narad::e2e {

// The files get today's times, so that retention takes nothing however old the archive is.
inline void unpack_store(const std::string& name, const TempDir& into) {
  const Ran unpacked =
      run({"tar", "-xmJf", std::filesystem::absolute("testdata/compat/store-" + name + ".tar.xz"),
           "--no-same-owner", "-C", into.path()});
  ASSERT_EQ(unpacked.exit.code, 0) << unpacked.err;
}

inline std::string store_name(const ::testing::TestParamInfo<std::string>& info) {
  return info.param;
}

}  // namespace narad::e2e
