// Parses arbitrary bytes as a receipt handle. The parser must never crash, must accept only the
// documented syntax, and a parsed handle must survive formatting and parsing again.
#include <cstdint>
#include <cstdlib>
#include <string_view>

#include "internal/core/model/queues/receipt.h"

using namespace narad;

namespace {

// An independent check of the syntax: three fields of digits separated by colons, each within 63
// bits, the last not zero.
bool is_handle(std::string_view text) {
  int colons = 0;
  std::size_t digits = 0;
  unsigned __int128 value = 0;
  for (char c : text) {
    if (c == ':') {
      if (digits == 0 || ++colons > 2) return false;
      digits = 0;
      value = 0;
      continue;
    }
    if (c < '0' || c > '9') return false;
    ++digits;
    value = value * 10 + static_cast<unsigned>(c - '0');
    if (value > 0x7fff'ffff'ffff'ffff) return false;
  }
  return colons == 2 && digits > 0 && value > 0;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  const auto handle = parse_receipt_handle(text);
  if (handle.has_value() != is_handle(text)) std::abort();
  if (!handle) {
    if (handle.error().code() != Errc::invalid_argument) std::abort();
    if (is_already_acked(handle.error())) std::abort();
    return 0;
  }
  const auto again = parse_receipt_handle(to_string(handle.value()));
  if (!again || again.value() != handle.value()) std::abort();
  // Whatever the record and the lease, the handle that a node gives out parses and names the
  // record.
  ReceiptHandle given = handle.value();
  StoredRecord record;
  record.offset = given.offset;
  record.commit_time = UnixMillis(static_cast<std::int64_t>(given.nonce));
  record.id = record.id_at(Incarnation(given.nonce), given.partition);
  given.nonce = handle_nonce(record, given.nonce);
  const auto returned = parse_receipt_handle(to_string(given));
  if (!returned || !is_handle_of(returned.value(), record)) std::abort();
  return 0;
}
