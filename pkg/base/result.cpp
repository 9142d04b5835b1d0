#include "pkg/base/result.h"

#include "pkg/base/assert.h"

namespace narad::detail {

void value_of_failed_result(const Error& error) {
  assert_failed("the result has a value", __FILE__, __LINE__, error.text());
}

void error_of_successful_result() {
  assert_failed("the result has an error", __FILE__, __LINE__, "");
}

}  // namespace narad::detail
