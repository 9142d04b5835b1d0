#pragma once
// Result<T> holds either a value or an Error, and is [[nodiscard]]. `Result<>` has no value; return
// `ok()` for success. Calling value() on an error, or error() on a value, terminates the process.
//
//   Result<int> twice(std::string_view s) {
//     NARAD_TRY(auto n, parse(s));      // returns the error to the caller
//     return 2 * n;
//   }
//
// NARAD_CO_TRY is the equivalent for coroutines. Both macros expand to several statements, so
// always use them inside braces. This header adds about 0.3 s of compile time to each file.
#include <boost/outcome/basic_result.hpp>
#include <boost/outcome/policy/terminate.hpp>
#include <boost/outcome/try.hpp>

#include "pkg/base/error.h"

namespace narad {

template <class T = void>
using Result = boost::outcome_v2::basic_result<T, Error, boost::outcome_v2::policy::terminate>;

inline auto ok() { return boost::outcome_v2::success(); }

}  // namespace narad

#define NARAD_TRY(...) BOOST_OUTCOME_TRY(__VA_ARGS__)
#define NARAD_CO_TRY(...) BOOST_OUTCOME_CO_TRY(__VA_ARGS__)
