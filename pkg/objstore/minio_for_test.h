#pragma once
// Minio runs a real MinIO server on loopback, with one bucket in a temporary directory. It does not
// use GoogleTest, so benchmarks can use it too. Its calls block.
//
//   if (Minio::program().empty()) GTEST_SKIP() << Minio::kHowToGet;
//   auto minio = Minio::start();
//   auto store = open_store(env, minio.value()->settings("prefix"));
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "pkg/objstore/location.h"

namespace narad::objstore {

class Minio {
 public:
  static constexpr std::string_view kHowToGet =
      "MinIO is not available: set NARAD_MINIO=$(.ci/get-minio)";
  static constexpr std::string_view kBucket = "narad";

  // Returns the path in NARAD_MINIO, or an empty string.
  static std::string program();
  // Returns once the bucket exists, and the server refuses a wrong region and a wrong key. The
  // server is killed if the calling thread ends.
  static Result<std::unique_ptr<Minio>> start();

  Minio(const Minio&) = delete;
  // Kills the server and removes its directory.
  ~Minio();

  // Returns the settings of a store below `prefix` in the bucket.
  Settings settings(std::string_view prefix = {}) const;
  // Kills the server, to test an outage. Idempotent.
  void kill();

 private:
  Minio() = default;
  Result<void> launch(std::uint16_t port);
  bool has_exited();

  std::string directory_;
  std::string secret_;
  std::uint16_t port_ = 0;
  int pid_ = -1;
};

}  // namespace narad::objstore
