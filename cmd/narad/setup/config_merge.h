#pragma once
// Carries the changes between two bundles' narad.json into a node's own, and keeps its comments and
// the operator's settings. Pure.
#include <optional>
#include <string>
#include <vector>

#include "pkg/base/result.h"

namespace narad::cli::setup {

struct MergedConfig {
  std::string text;
  std::vector<std::string> changed = {};  // keys that got the bundle's value
  std::vector<std::string> kept =
      {};  // keys in which the node's own value stands against the bundle's
};

// `former` is the configuration of the bundle that was installed before. If that is unknown, only
// the settings that `own` lacks are added. Fails if a text is not a JSON object.
Result<MergedConfig> merge_config(std::string_view own, const std::optional<std::string>& former,
                                  std::string_view offered);

// Returns `offered`, with the values of `defaults` and `http.contract` from `own` if it has none. A
// node that is rolled back to 0.15.0 opens its API without them. A value that this release refuses
// is left out. If a text is not a JSON object, `offered` is returned unchanged.
std::string with_rollback_settings(std::string offered, std::string_view own);

}  // namespace narad::cli::setup
