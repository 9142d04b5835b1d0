#pragma once
// Error is the error type used throughout Narad. Its code tells the caller what to do next, its
// reasons say more where a caller needs that, and its text is only for people. An Error is
// immutable, cheap to copy (one reference-counted pointer) and safe to share between threads.
#include <cstdint>
#include <string>
#include <string_view>

namespace narad {

// Codes are chosen by what the caller should do. The HTTP status of each is fixed in one table,
// internal/core/wire/status.cpp.
enum class Errc : std::uint8_t {
  invalid_argument = 1,  // the request is wrong: fix the input                         400
  unauthenticated,       // credentials are missing or wrong                            401
  forbidden,             // the caller lacks permission                                 403
  not_found,             // the resource does not exist                                 404
  exists,                // a resource with that name already exists                    409
  conflict,              // the resource's state does not allow the operation           409
  gone,                  // the resource existed and will not come back                 410
  too_large,             // over a documented limit                                     413
  not_owner,             // send the request to the node that owns the resource         421
  not_leader,            // send the request to the Raft leader                         421
  busy,                  // over a rate limit: retry later                              429
  unavailable,           // retry here later (frozen, no leader, disk full or failing)  503
  unknown_outcome,       // may or may not have taken effect: read the state to check   503
  data_loss,             // stored bytes are damaged or missing                         500
  internal,              // a bug, or an external failure that fits no other code       500
  cancelled,             // the caller cancelled; never sent over the network
  owner_down,            // the owning node is known to be dead: retry later            503
  unreachable,           // the owning node did not respond                             502
};
inline constexpr Errc kErrcLast = Errc::unreachable;  // values are on the wire: only ever append

// Returns the code's name as used in logs and in JSON, such as `not_found`.
std::string_view to_string(Errc code);

// A fact about an error that some caller acts on. Declare each as a constant beside the code that
// reports it. Those that travel between processes are in pkg/reasons.
struct ErrorReason {
  std::string_view name;  // unique, and of static storage duration
};

class [[nodiscard]] Error {
 public:
  [[gnu::cold]] Error(Errc code, std::string text, int os_errno = 0);
  // These are not inline, because almost every function has several paths that use them. A move
  // copies, so an Error is never empty.
  Error(const Error& other) noexcept;
  Error& operator=(const Error& other) noexcept;
  ~Error();

  // Returns the error for a failed system call. `what` names the operation and its object ("open
  // /x/y"). The code is derived from errno:
  //   not_found         ENOENT, ENOTDIR
  //   exists            EEXIST, ENOTEMPTY
  //   forbidden         EACCES, EPERM
  //   invalid_argument  EINVAL, ENAMETOOLONG
  //   cancelled         ECANCELED
  //   unavailable       ENOSPC, EDQUOT, EROFS, EIO, EMFILE, ENFILE, EAGAIN, EBUSY, ETIMEDOUT,
  //                     ECONN*, ENOTCONN, EPIPE, EHOSTUNREACH, ENETUNREACH
  //   internal          any other value
  static Error system(int os_errno, std::string_view what);

  Errc code() const noexcept;
  const std::string& text() const noexcept;
  // Returns the errno that caused the error, or 0.
  int os_errno() const noexcept;

  bool has(ErrorReason reason) const noexcept;
  // Returns the number that was given with the reason, or 0 if the error lacks the reason.
  std::uint64_t number_of(ErrorReason reason) const noexcept;

  // Each of these returns a copy that differs in one respect. Use them to pass an error on, because
  // a new Error would lose the reasons and the errno.
  Error with_context(std::string_view context) const;  // prefixes the text with "<context>: "
  Error with_text(std::string text) const;
  Error with_code(Errc code) const;
  Error with_reason(ErrorReason reason, std::uint64_t number = 0) const;

 private:
  struct Detail;
  explicit Error(Detail* detail) : detail_(detail) {}
  Detail* detail_;
};

// Returns an invalid_argument error.
[[gnu::cold]] Error bad_input(std::string text);

}  // namespace narad
