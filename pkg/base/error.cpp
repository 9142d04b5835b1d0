#include "pkg/base/error.h"

#include <atomic>
#include <cerrno>
#include <map>
#include <system_error>
#include <utility>

#include "pkg/base/assert.h"
#include "pkg/base/shorten.h"

namespace narad {

std::string_view to_string(Errc code) {
  switch (code) {
    case Errc::invalid_argument:
      return "invalid_argument";
    case Errc::unauthenticated:
      return "unauthenticated";
    case Errc::forbidden:
      return "forbidden";
    case Errc::not_found:
      return "not_found";
    case Errc::exists:
      return "exists";
    case Errc::conflict:
      return "conflict";
    case Errc::gone:
      return "gone";
    case Errc::too_large:
      return "too_large";
    case Errc::not_owner:
      return "not_owner";
    case Errc::not_leader:
      return "not_leader";
    case Errc::busy:
      return "busy";
    case Errc::unavailable:
      return "unavailable";
    case Errc::unknown_outcome:
      return "unknown_outcome";
    case Errc::data_loss:
      return "data_loss";
    case Errc::internal:
      return "internal";
    case Errc::cancelled:
      return "cancelled";
    case Errc::owner_down:
      return "owner_down";
    case Errc::unreachable:
      return "unreachable";
  }
  NARAD_ASSERT(false, "unknown error code");
}

namespace {
// An error is copied into logs, responses and messages to other nodes, so input that it quotes must
// not determine its size.
constexpr std::size_t kErrorTextBytesMax = 16 << 10;

std::string within_error_limit(std::string text) {
  if (text.size() > kErrorTextBytesMax) return abridged(text, kErrorTextBytesMax);
  return text;
}

Errc code_of(int os_errno) {
  switch (os_errno) {
    case ENOENT:
    case ENOTDIR:
      return Errc::not_found;
    case EEXIST:
    case ENOTEMPTY:
      return Errc::exists;
    case EACCES:
    case EPERM:
      return Errc::forbidden;
    case EINVAL:
    case ENAMETOOLONG:
      return Errc::invalid_argument;
    case ECANCELED:
      return Errc::cancelled;
    case ENOSPC:
    case EDQUOT:
    case EROFS:
    case EIO:
    case EMFILE:
    case ENFILE:
    case EAGAIN:
    case EBUSY:
    case ETIMEDOUT:
    case ECONNREFUSED:
    case ECONNRESET:
    case ECONNABORTED:
    case ENOTCONN:
    case EPIPE:
    case EHOSTUNREACH:
    case ENETUNREACH:
      return Errc::unavailable;
    default:
      return Errc::internal;
  }
}
}  // namespace

struct Error::Detail {
  const Errc code;
  const int os_errno;
  const std::string text;
  std::map<std::string_view, std::uint64_t> reasons{};  // constant once the Error is shared
  std::atomic<std::size_t> references{1};
};

Error::Error(Errc code, std::string text, int os_errno)
    : detail_(new Detail{code, os_errno, within_error_limit(std::move(text))}) {}

Error::Error(const Error& other) noexcept : detail_(other.detail_) {
  detail_->references.fetch_add(1, std::memory_order_relaxed);
}

Error& Error::operator=(const Error& other) noexcept {
  Error copy(other);
  std::swap(detail_, copy.detail_);
  return *this;
}

Error::~Error() {
  if (detail_->references.fetch_sub(1, std::memory_order_acq_rel) == 1) delete detail_;
}

Errc Error::code() const noexcept { return detail_->code; }
const std::string& Error::text() const noexcept { return detail_->text; }
int Error::os_errno() const noexcept { return detail_->os_errno; }

Error Error::system(int os_errno, std::string_view what) {
  return Error(code_of(os_errno),
               std::string(what) + ": " + std::generic_category().message(os_errno), os_errno);
}

bool Error::has(ErrorReason reason) const noexcept {
  return detail_->reasons.contains(reason.name);
}

std::uint64_t Error::number_of(ErrorReason reason) const noexcept {
  const auto at = detail_->reasons.find(reason.name);
  return at == detail_->reasons.end() ? 0 : at->second;
}

Error Error::with_context(std::string_view context) const {
  return with_text(std::string(context) + ": " + text());
}

Error Error::with_text(std::string text) const {
  return Error(
      new Detail{code(), os_errno(), within_error_limit(std::move(text)), detail_->reasons});
}

Error Error::with_code(Errc code) const {
  return Error(new Detail{code, os_errno(), text(), detail_->reasons});
}

Error Error::with_reason(ErrorReason reason, std::uint64_t number) const {
  Error copy = with_code(code());
  copy.detail_->reasons[reason.name] = number;
  return copy;
}

Error bad_input(std::string text) { return Error(Errc::invalid_argument, std::move(text)); }

}  // namespace narad
