// Fuzzes the XML parser and the readers of S3's responses. The input is read as a listing, as
// lifecycle rules, as an error document under several statuses, and as a Content-Range or
// x-amz-expiration header.
#include "pkg/base/assert.h"
#include "pkg/http/ascii.h"
#include "pkg/objstore/s3_responses.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace narad::objstore;
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  if (const auto listing = parse_listing(input, "p/", "p/a")) {
    std::string_view previous = "p/a";
    for (const Object& object : listing.value().objects) {
      NARAD_ASSERT(object.key.starts_with("p/") && object.key > previous);
      previous = object.key;
    }
  }
  S3Error error = parse_s3_error(0, input);
  for (const int status : {200, 301, 400, 403, 404, 429, 503, 507}) {
    error.status = status;
    const Failure failure = explain(error, {"KEYID", "SECRET", ""});
    NARAD_ASSERT(failure.text.find("SECRET") == std::string::npos);
    NARAD_ASSERT(!narad::http::has_control(failure.text));
    NARAD_ASSERT((failure.kind == Failure::Kind::missing_object) == (error.code == "NoSuchKey"));
  }
  if (const auto range = parse_content_range(input)) {
    NARAD_ASSERT(range->first <= range->last && range->last < range->total);
  }
  const Expiry announced = parse_expiration(input);
  NARAD_ASSERT(announced.at >= narad::UnixMillis(0) && !narad::http::has_control(announced.rule));
  NARAD_ASSERT(!narad::http::has_control(archived_as(input).text()));
  if (const auto rules = parse_lifecycle(input, "p/")) {
    const auto expiry = Lifecycle{rules.value()}.expiry_of({"a", 10}, narad::UnixMillis(0), {});
    NARAD_ASSERT(!expiry || !narad::http::has_control(expiry->text()));
  }
  return 0;
}
