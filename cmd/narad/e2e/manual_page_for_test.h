#pragma once
// Runs the commands of a page of the manual, so that the manual is tested as it is written.
#include <map>
#include <string>

#include "cmd/narad/e2e/child.h"

namespace narad::e2e {

struct PageOptions {
  // Shell commands that run before the page's own, for example to stage the accident that it
  // repairs.
  std::string setup;
  std::map<std::string, std::string> env;
};

// Runs the page's `sh tour` blocks in one bash process, which stops at the first failure. `narad`
// is on the PATH. The ports 7942, 7951 to 7954 and 7961 to 7964 are replaced by free ones, and
// /tmp/narad-tour by a temporary directory. Background jobs are killed at the end. Fails the test
// if there is no block.
Ran run_page(const std::string& page, const PageOptions& page_options = {});

}  // namespace narad::e2e
