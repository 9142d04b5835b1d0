#pragma once
// Recognises the ways in which people miswrite the name of a parameter. Pure.
#include <string>
#include <string_view>

namespace narad::api {

// A name that a client sent, prepared for comparison.
class Spelling {
 public:
  explicit Spelling(std::string_view name);

  // Returns whether the name probably stands for `intended`. It may differ in letter case and
  // punctuation (`dryRun`), by a common prefix or suffix (`node_id`, `delay_ms`), or by one typing
  // error (`dry_rnu`). The shorter `intended` is, the fewer typing errors count, so that `note` is
  // not taken for `node`.
  bool resembles(std::string_view intended) const;

 private:
  std::string letters_;  // in lower case, without punctuation
  std::string stem_;     // the same without a prefix and a suffix
};

}  // namespace narad::api
