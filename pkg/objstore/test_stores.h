#pragma once
// Each kind of store with its surroundings, behind synchronous calls, for the tests of this
// directory.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <optional>
#include <stdexcept>
#include <string>
#include <vector>

#include "pkg/async/timeout.h"
#include "pkg/base/text.h"
#include "pkg/env/real/runtime.h"
#include "pkg/objstore/minio_for_test.h"
#include "pkg/objstore/open.h"
#include "pkg/objstore/sim/server.h"
#include "pkg/sim/solo.h"

namespace narad::objstore {

// Returns bytes in which a misplaced range is noticed.
inline std::string patterned(std::size_t size) {
  std::string bytes(size, '\0');
  narad::sim::Rng rng(size);
  for (std::size_t at = 0; at < size; at += 7) bytes[at] = static_cast<char>(rng.next());
  return bytes;
}

// Returns "ok", or the error's code and text.
template <class T>
std::string outcome(const Result<T>& result) {
  return result ? "ok" : cat(to_string(result.error().code()), ": ", result.error().text());
}

inline auto IsUnavailable(const std::string& cause) {
  return ::testing::AllOf(::testing::StartsWith("unavailable: "), ::testing::HasSubstr(cause));
}
inline auto IsNotFound() { return ::testing::StartsWith("not_found: "); }

// A derived class must reset `store` before it destroys the Env.
class TestStore {
 public:
  virtual ~TestStore() = default;
  virtual Env& env() = 0;
  virtual void drive(Task<void> task) = 0;

  template <class T>
  T run(Task<T> task) {
    auto result = std::make_shared<std::optional<T>>();
    drive(detail::store_result(std::move(task), result));
    return std::move(result->value());
  }
  // Opens the store, or opens it again after a change of `settings`.
  void open() { store = std::move(open_store(env(), settings).value()); }

  std::string put(const std::string& key, std::string bytes) {
    return outcome(run(store->put(key, content_of(std::move(bytes)))));
  }
  std::string remove(const std::string& key) { return outcome(run(store->remove(key))); }
  std::string try_out() { return outcome(run(probe(*store, env().random))); }
  // These return the value as text, or else the outcome.
  std::string get(const std::string& key, ByteRange range) {
    auto bytes = run(store->get(key, range));
    return bytes ? std::move(bytes.value()) : outcome(bytes);
  }
  std::string size_of(const std::string& key) {
    const auto size = run(store->size_of(key));
    return size ? cat(size.value()) : outcome(size);
  }
  // Follows all pages, and returns "key=size " for each object.
  std::string list(const std::string& prefix, std::string after = "") {
    for (std::string all;;) {
      const auto page = run(store->list(prefix, after));
      if (!page) return outcome(page);
      for (const Object& object : page.value().objects)
        all += cat(object.key, '=', object.bytes, ' ');
      if (!page.value().more) return all;
      after = page.value().objects.at(page.value().objects.size() - 1).key;
    }
  }
  // Returns the outcome of each kind of call.
  std::vector<std::string> every_call(const std::string& key = "a/b") {
    return {put(key, "x"), get(key, {0, 1}), size_of(key), remove(key), list(key + '/')};
  }

  Settings settings;
  std::unique_ptr<Store> store;
};

class SimulatedStore : public TestStore {
 public:
  explicit SimulatedStore(std::uint64_t seed) : solo(seed) {}
  ~SimulatedStore() override { store.reset(); }
  Env& env() override { return solo.env(); }
  void drive(Task<void> task) override {
    solo.run([&](Env&) { return std::move(task); });
  }
  narad::sim::SimFs& disk() { return solo.machine.disk(); }

  narad::sim::Solo solo;
};

class SimulatedDirectory final : public SimulatedStore {
 public:
  explicit SimulatedDirectory(std::uint64_t seed = 1) : SimulatedStore(seed) {
    EXPECT_TRUE(make_directories(disk(), "/store"));
    settings.store = "/store";
    open();
  }
};

class SimulatedS3 final : public SimulatedStore {
 public:
  explicit SimulatedS3(std::uint64_t seed = 1, const std::string& host = "s3")
      : SimulatedStore(seed), server(solo.sim, solo.net, 1, host) {
    sim::serve_on(server, bucket);
    settings = bucket.settings(host);
    open();
  }
  // These faults split a long transfer into ever smaller chunks, which are slow to simulate.
  void prepare_for_large_objects() {
    solo.net.faults.split_read = solo.net.faults.partial_write = 0;
  }

  sim::Bucket bucket;
  narad::sim::Machine server;
};

// Runs on the real Env. Its store is a temporary directory until `settings` are changed.
class RealStore : public TestStore {
 public:
  RealStore()
      : directory_(std::filesystem::temp_directory_path() /
                   cat("narad-store-", runtime_.env().random.next())) {
    std::filesystem::create_directory(directory_);
    settings.store = directory_;
    store = std::move(open_store(runtime_.env(), settings).value());
  }
  ~RealStore() override {
    store.reset();
    std::filesystem::remove_all(directory_);  // Proof: it belongs to this object alone.
  }
  Env& env() override { return runtime_.env(); }
  void drive(Task<void> task) override { EXPECT_EQ(runtime_.run(exit_code(std::move(task))), 0); }

 private:
  static Task<int> exit_code(Task<void> task) {
    co_await std::move(task);
    co_return 0;
  }
  Runtime runtime_;
  std::string directory_;
};

class MinioStore final : public RealStore {
 public:
  MinioStore() {
    auto started = Minio::start();
    if (!started) throw std::runtime_error(started.error().text());
    minio = std::move(started.value());
    settings = minio->settings("some/prefix");
    open();
  }

  std::unique_ptr<Minio> minio;
};

}  // namespace narad::objstore
