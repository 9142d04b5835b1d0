#include "internal/core/wire/refusal.h"

#include "internal/core/wire/broker_messages.h"
#include "pkg/base/text.h"
#include "pkg/json/fields.h"

namespace narad::wire {

Error error_of_refusal(int status, std::string_view body) {
  Error said = decode_error(body);
  if (said.code() != Errc::internal || status == 500) return said;
  const auto document = json::Document::parse(said.text(), 4);
  const auto text =
      document ? json::get<std::string_view>(document.value().root(), "error") : std::nullopt;
  const Error error(Errc::unavailable,
                    cat("a call between nodes was refused; retry, or use another node: ",
                        text.value_or(said.text())));
  return status < 500 ? error.with_reason(kDeclined) : error;
}

}  // namespace narad::wire
