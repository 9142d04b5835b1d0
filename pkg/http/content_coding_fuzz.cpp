// Fuzzes the decompression of bodies. The input's first line is the Content-Encoding, and the rest
// is the body. The result must stay within the limit, and must not depend on a limit that it meets.
#include "pkg/base/assert.h"
#include "pkg/http/content_coding.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace narad;
  constexpr std::size_t kBytesMax = 100'000;
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  const std::size_t newline = input.find('\n');
  if (newline == std::string_view::npos) return 0;
  http::Headers headers;
  headers.add("Content-Encoding", input.substr(0, newline));
  const auto coding = http::content_coding(headers);
  if (!coding) return 0;
  const std::string_view body = input.substr(newline + 1);
  const auto plain = http::decompress(*coding, body, kBytesMax);
  if (!plain) {
    const Errc code = plain.error().code();
    NARAD_ASSERT(code == Errc::invalid_argument || code == Errc::too_large);
    return 0;
  }
  const std::size_t bytes = plain.value().size();
  NARAD_ASSERT(bytes <= kBytesMax);
  // With a tight buffer, zstd takes other code paths, which may reject a damaged frame.
  const auto exact = http::decompress(*coding, body, bytes);
  NARAD_ASSERT(exact ? exact.value() == plain.value() : *coding == http::Coding::zstd);
  if (bytes > 0) NARAD_ASSERT(!http::decompress(*coding, body, bytes - 1));
  return 0;
}
