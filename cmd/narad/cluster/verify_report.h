#pragma once
// VerifyReport collects the pages of `narad cluster verify`, and words the result. Pure.
#include <cstdint>
#include <map>
#include <string>
#include <tuple>
#include <vector>

#include "pkg/base/result.h"

namespace narad::cli {

class VerifyReport {
 public:
  // The following calls refer to this partition.
  void begin(std::string topic, std::uint32_t partition);
  // Returns the token of the next page, or "" after the last. Errors: unknown_outcome if the body
  // has the wrong shape.
  Result<std::string> add_page(std::string body);
  // Notes that the rest of the partition could not be compared.
  void add_failure(const Error& error);

  bool different() const { return !differences_.empty(); }
  bool incomplete() const { return !unchecked_.empty(); }
  std::string progress() const;
  std::string text() const;
  std::string json() const;

 private:
  struct Difference {
    std::string topic;
    std::uint32_t partition = 0;
    std::string kind;
    std::vector<std::string> nodes;
    std::uint64_t segment = 0, from = 0, to = 0;
  };
  // By topic, partition and node. The node is empty if the reason applies to all replicas.
  using Reasons = std::map<std::tuple<std::string, std::uint32_t, std::string>, std::string>;

  std::string summary() const;

  std::string topic_;
  std::uint32_t partition_ = 0;
  std::uint64_t partitions_ = 0, bytes_ = 0;
  std::vector<Difference> differences_;
  Reasons skipped_, unchecked_;
};

}  // namespace narad::cli
