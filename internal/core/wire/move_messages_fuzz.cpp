// Feeds arbitrary bytes to the decoders of move_messages.h and of the marker file.
// Whatever decodes must survive an encode and decode round trip.
#include "internal/core/wire/move_messages.h"
#include "pkg/base/assert.h"
#include "pkg/base/text.h"

namespace {

template <class T>
void check(const narad::Result<T>& read, narad::Result<T> (*decode)(std::string_view)) {
  if (!read) {
    NARAD_ASSERT(read.error().code() == narad::Errc::invalid_argument);
    return;
  }
  const auto again = decode(narad::wire::encode(read.value()));
  NARAD_ASSERT(again.has_value() && again.value() == read.value());
}

// A listing that is sent one segment at a time arrives whole.
void check_pages(std::string_view body) {
  using namespace narad::wire;
  using narad::Listing;
  const auto whole = decode_listing(body);
  if (!whole || whole.value().older_left_out) return;
  Listing joined = page_of(whole.value(), std::nullopt, 1);
  while (joined.older_left_out) {
    Listing page = page_of(whole.value(), joined.segments.front().base, 1);
    NARAD_ASSERT(put_before(joined, std::move(page)).has_value());
  }
  NARAD_ASSERT(joined == whole.value());
}

// Packed runs may only follow a full list of runs, which is too long for an input. So this fills
// the empty list of a listing.
void check_packed_runs(std::string body) {
  static const std::string full = [] {
    std::string runs;
    for (std::uint64_t i = 0; i < narad::kAckedRunsMax; ++i)
      runs +=
          narad::cat(i == 0 ? "" : ",", R"({"begin":)", 2 * i + 1, R"(,"end":)", 2 * i + 2, '}');
    return runs;
  }();
  constexpr std::string_view kList = R"("acked_ahead":[)";
  const std::size_t at = body.find(narad::cat(kList, R"(],"acked_packed")"));
  if (at == std::string::npos) return;
  body.insert(at + kList.size(), full);
  check(narad::wire::decode_listing(body), &narad::wire::decode_listing);
}

void check_marker(std::string_view file) {
  const auto read = narad::decode_marker_file(file);
  if (!read) return;
  NARAD_ASSERT(narad::decode_marker_file(narad::encode_marker_file(*read)) == read);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace narad::wire;
  if (size == 0) return 0;
  const std::string_view body(reinterpret_cast<const char*>(data) + 1, size - 1);
  switch (data[0] % 9) {
    case 0:
      check(decode_listing(body), &decode_listing);
      check_pages(body);
      check_packed_runs(std::string(body));
      break;
    case 1:
      check(decode_freeze_request(body), &decode_freeze_request);
      break;
    case 2:
      check(decode_freeze_answer(body), &decode_freeze_answer);
      break;
    case 3:
      check(decode_segment_digests(body), &decode_segment_digests);
      break;
    case 4:
      check(decode_move_reports(body), &decode_move_reports);
      break;
    case 5:
      check(decode_heartbeat_age_answer(body), &decode_heartbeat_age_answer);
      break;
    case 7:
      check(decode_source_status(body), &decode_source_status);
      break;
    case 8:
      check(decode_sweep_status(body), &decode_sweep_status);
      break;
    default:
      check_marker(body);
  }
  return 0;
}
