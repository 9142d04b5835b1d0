// Any bytes as each body. Holds: no crash, and what was understood is written and read back the
// same.
#include "internal/core/wire/broker_messages.h"
#include "internal/core/wire/queue_messages.h"
#include "pkg/reasons/reasons.h"

#include <cstdlib>

namespace {

void check(bool holds) {
  if (!holds) std::abort();
}

template <class Decode>
void round_trip(std::string_view body, Decode decode) {
  auto first = decode(body);
  if (!first) return;
  const std::string written = narad::wire::encode(first.value());
  auto second = decode(written);
  check(second.has_value());
  check(narad::wire::encode(second.value()) == written);
}

void round_trip_error(std::string_view body) {
  using namespace narad::wire;
  const narad::Error error = decode_error(body);
  const std::uint32_t unavailable = decode_unavailable_partitions(body).value_or(0);
  const std::string written = encode_error(error, unavailable);
  const narad::Error again = decode_error(written);
  check(again.code() == error.code());
  check(narad::reasons::encode(again) == narad::reasons::encode(error));
  check(decode_unavailable_partitions(written).value_or(0) == unavailable);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace narad::wire;
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  if (bytes.empty()) return 0;
  // The first byte says which body it is.
  const std::string_view body = bytes.substr(1);
  switch (static_cast<unsigned char>(bytes[0]) % 18) {
    case 0:
      round_trip(body, decode_commit);
      break;
    case 1:
      round_trip(body, decode_commit_outcome);
      break;
    case 2:
      round_trip(body, decode_consume);
      break;
    case 3:
      round_trip(body, [](std::string_view b) { return decode_leased(b); });
      break;
    case 4:
      round_trip(body, decode_settle);
      round_trip(body, decode_revoke);
      break;
    case 5:
      round_trip(body, decode_settled);
      break;
    case 6:
      round_trip(body, decode_replay);
      break;
    case 7:
      round_trip(body, decode_replayed);
      break;
    case 8:
      round_trip(body, decode_stats);
      break;
    case 9:
      round_trip(body, decode_stats_answer);
      break;
    case 10:
      round_trip(body, decode_interest);
      break;
    case 11:
      round_trip(body, decode_wake);
      break;
    case 13:
      round_trip(body, decode_peek);
      break;
    case 14:
      round_trip(body, decode_peek_page);
      break;
    case 15:
      round_trip(body, decode_wal_wait);
      break;
    case 16:
      round_trip(body, decode_purge);
      round_trip(body, decode_discard);
      round_trip(body, decode_discard_progress);
      break;
    case 12:
      round_trip(body, decode_search);
      round_trip(body, decode_change);
      round_trip(body, decode_wait_span);
      round_trip(body, decode_expiring);
      round_trip(body, decode_expiring_count);
      round_trip(body, decode_keys);
      round_trip(body, decode_key_list);
      [[fallthrough]];
    default:
      round_trip_error(body);
  }
  return 0;
}
