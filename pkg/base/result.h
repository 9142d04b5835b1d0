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
// always use them inside braces.
//
// std::expected requires C++23, and Boost.Outcome's result takes much longer to compile.
#include <new>
#include <type_traits>
#include <utility>

#include "pkg/base/error.h"

namespace narad {

namespace detail {
struct Success {};
[[noreturn]] void value_of_failed_result(const Error& error);
[[noreturn]] void error_of_successful_result();
}  // namespace detail

inline detail::Success ok() { return {}; }

template <class T = void>
class [[nodiscard]] Result {
  using Value = std::conditional_t<std::is_void_v<T>, detail::Success, T>;

 public:
  using value_type = T;
  using error_type = Error;

  // NOLINTBEGIN(google-explicit-constructor): a function returns its value or its error as it is
  template <class U = Value>
    requires(!std::is_same_v<std::remove_cvref_t<U>, Result> &&
             !std::is_same_v<std::remove_cvref_t<U>, Error> && std::is_convertible_v<U, Value>)
  Result(U&& value) : value_(std::forward<U>(value)), has_value_(true) {}
  Result(const Error& error) noexcept : error_(error), has_value_(false) {}
  // ok() also makes a result with the default value.
  Result(detail::Success)
    requires(!std::is_void_v<T> && std::is_default_constructible_v<Value>)
      : value_(), has_value_(true) {}
  // NOLINTEND(google-explicit-constructor)

  // Converts the value of another result, or passes its error on. A Result<> gives the default
  // value.
  template <class U>
    requires(!std::is_same_v<U, T> && !std::is_void_v<T> &&
             !std::is_convertible_v<Result<U>, Value> &&
             (std::is_void_v<U> ? std::is_default_constructible_v<Value>
                                : std::is_constructible_v<Value, U>))
  explicit Result(Result<U> other) : has_value_(other.has_value()) {
    if (!has_value_) {
      new (&error_) Error(other.error());
    } else if constexpr (std::is_void_v<U>) {
      new (&value_) Value();
    } else {
      new (&value_) Value(std::move(other).value());
    }
  }

  Result(const Result& other)
    requires(std::is_copy_constructible_v<Value>)
  {
    construct_from(other);
  }
  Result(Result&& other) noexcept { construct_from(std::move(other)); }
  Result& operator=(Result other) noexcept {
    destroy();
    construct_from(std::move(other));
    return *this;
  }
  ~Result() { destroy(); }

  explicit operator bool() const noexcept { return has_value_; }
  bool has_value() const noexcept { return has_value_; }

  std::add_lvalue_reference_t<T> value() & {
    if (!has_value_) detail::value_of_failed_result(error_);
    return static_cast<std::add_lvalue_reference_t<T>>(value_);
  }
  std::add_lvalue_reference_t<const T> value() const& {
    if (!has_value_) detail::value_of_failed_result(error_);
    return static_cast<std::add_lvalue_reference_t<const T>>(value_);
  }
  std::add_rvalue_reference_t<T> value() && {
    if (!has_value_) detail::value_of_failed_result(error_);
    return static_cast<std::add_rvalue_reference_t<T>>(value_);
  }
  const Error& error() const {
    if (has_value_) detail::error_of_successful_result();
    return error_;
  }

  // Other names for the above, which released versions of pkg/client offered. Narad does not use
  // them.
  bool has_error() const noexcept { return !has_value_; }
  bool has_failure() const noexcept { return !has_value_; }
  decltype(auto) assume_value() & { return value(); }
  decltype(auto) assume_value() const& { return value(); }
  decltype(auto) assume_value() && { return std::move(*this).value(); }
  const Error& assume_error() const { return error(); }
  const Error& as_failure() const { return error(); }

 private:
  template <class Other>
  void construct_from(Other&& other) {
    has_value_ = other.has_value_;
    if (has_value_) {
      new (&value_) Value(std::forward<Other>(other).value_);
    } else {
      new (&error_) Error(other.error_);
    }
  }
  void destroy() noexcept {
    if (has_value_) {
      value_.~Value();
    } else {
      error_.~Error();
    }
  }

  union {
    Value value_;
    Error error_;
  };
  bool has_value_;
};

}  // namespace narad

// NARAD_TRY(expression), or NARAD_TRY(target, expression), where the target is a declaration or a
// variable.
#define NARAD_TRY(...) NARAD_TRY_NUMBERED(return, __COUNTER__, __VA_ARGS__)
#define NARAD_CO_TRY(...) NARAD_TRY_NUMBERED(co_return, __COUNTER__, __VA_ARGS__)

// The two steps expand __COUNTER__, and select the form by the number of arguments.
#define NARAD_TRY_NUMBERED(leave, number, ...) NARAD_TRY_SELECT(leave, number, __VA_ARGS__)
#define NARAD_TRY_SELECT(leave, number, first, ...)                   \
  NARAD_TRY_CHECK##__VA_OPT__(_AND_TAKE)(leave, narad_tried_##number, \
                                         first __VA_OPT__(, ) __VA_ARGS__)
#define NARAD_TRY_CHECK(leave, name, ...) \
  auto name = (__VA_ARGS__);              \
  if (!name) [[unlikely]]                 \
  leave name.error()
#define NARAD_TRY_CHECK_AND_TAKE(leave, name, target, ...) \
  NARAD_TRY_CHECK(leave, name, __VA_ARGS__);               \
  target = std::move(name).value()
