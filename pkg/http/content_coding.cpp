#include "pkg/http/content_coding.h"

#define ZLIB_CONST
#include <zlib.h>
#include <zstd.h>
#include <zstd_errors.h>

#include <algorithm>
#include <limits>
#include <memory>

#include "pkg/base/bytes.h"
#include "pkg/base/text.h"
#include "pkg/http/ascii.h"

namespace narad::http {
namespace {

Error damaged(std::string_view coding, std::string_view why) {
  return Error(Errc::invalid_argument, cat("the body is not valid ", coding, " data: ", why));
}

Error decompresses_too_large(std::size_t bytes_max) {
  return Error(Errc::too_large, cat("it decompresses to more than ", bytes_max, " bytes"));
}

// Returns the size of the output buffer to try after `bytes` were not enough.
std::size_t grown(std::size_t bytes, std::size_t bytes_max) {
  constexpr std::size_t kBytesMin = 1024;
  return std::min(bytes_max, std::max(kBytesMin, 4 * bytes));
}

uInt step_of(std::size_t bytes) {
  return static_cast<uInt>(std::min<std::size_t>(bytes, std::numeric_limits<uInt>::max()));
}

Result<std::string> from_gzip(std::string_view body, std::size_t bytes_max) {
  constexpr int kGzipOnly = 16;  // added to the window size, it selects the gzip wrapper
  z_stream stream{};
  if (inflateInit2(&stream, MAX_WBITS + kGzipOnly) != Z_OK) {
    return Error(Errc::internal, "cannot start zlib");
  }
  const std::unique_ptr<z_stream, decltype(&inflateEnd)> end(&stream, inflateEnd);
  // The spare byte distinguishes a result of exactly `bytes_max` from a longer one.
  std::string out(grown(body.size(), bytes_max + 1), '\0');
  std::size_t filled = 0;
  for (;;) {
    if (filled == out.size()) out.resize(grown(filled, bytes_max + 1));
    const uInt offered = step_of(body.size()), space = step_of(out.size() - filled);
    stream.next_in = reinterpret_cast<const Bytef*>(body.data());
    stream.avail_in = offered;
    stream.next_out = reinterpret_cast<Bytef*>(out.data() + filled);
    stream.avail_out = space;
    const int status = inflate(&stream, Z_NO_FLUSH);
    body.remove_prefix(offered - stream.avail_in);
    filled += space - stream.avail_out;
    if (filled > bytes_max) return decompresses_too_large(bytes_max);
    if (status == Z_STREAM_END && body.empty()) break;
    if (status == Z_STREAM_END) {
      inflateReset(&stream);  // another member follows
    } else if (status != Z_OK) {
      return damaged("gzip", stream.msg != nullptr ? stream.msg : "it is truncated");
    }
  }
  out.resize(filled);
  return out;
}

// Checks that `body` consists of whole frames of the standard format. This keeps input away from
// the library's decoders for the formats that preceded the standard.
Result<void> check_zstd_frames(std::string_view body) {
  do {
    const std::uint32_t magic = ByteReader(as_bytes(body)).u32();
    const bool skippable = (magic & ZSTD_MAGIC_SKIPPABLE_MASK) == ZSTD_MAGIC_SKIPPABLE_START;
    if (magic != ZSTD_MAGICNUMBER && !skippable) return damaged("zstd", "a frame has no header");
    const std::size_t bytes = ZSTD_findFrameCompressedSize(body.data(), body.size());
    if (ZSTD_isError(bytes) != 0) return damaged("zstd", "a frame is truncated or damaged");
    body.remove_prefix(bytes);
  } while (!body.empty());
  return ok();
}

// Decompresses in one call, and starts again with a larger buffer if necessary. The streaming
// interface would allocate whatever window size the sender declares.
Result<std::string> from_zstd(std::string_view body, std::size_t bytes_max) {
  NARAD_TRY(check_zstd_frames(body));
  for (std::size_t space = grown(body.size(), bytes_max);; space = grown(space, bytes_max)) {
    std::string out(space, '\0');
    const std::size_t bytes = ZSTD_decompress(out.data(), space, body.data(), body.size());
    if (ZSTD_isError(bytes) == 0) {
      out.resize(bytes);
      return out;
    }
    if (ZSTD_getErrorCode(bytes) != ZSTD_error_dstSize_tooSmall) {
      return damaged("zstd", ZSTD_getErrorName(bytes));
    }
    if (space == bytes_max) return decompresses_too_large(bytes_max);
  }
}

std::string_view trimmed(std::string_view text) {
  text.remove_prefix(std::min(text.find_first_not_of(" \t"), text.size()));
  return text.substr(0, text.find_last_not_of(" \t") + 1);
}

}  // namespace

std::optional<Coding> content_coding(const Headers& headers) {
  Coding coding = Coding::identity;
  for (std::size_t i = 0; i < headers.size(); ++i) {
    auto [field, list] = headers.at(i);
    if (!equal_ignoring_case(field, "Content-Encoding")) continue;
    while (!list.empty()) {
      const std::size_t comma = std::min(list.find(','), list.size());
      const std::string_view name = trimmed(list.substr(0, comma));
      list.remove_prefix(std::min(comma + 1, list.size()));
      if (name.empty() || equal_ignoring_case(name, "identity")) continue;
      if (coding != Coding::identity) return std::nullopt;
      if (equal_ignoring_case(name, "gzip") || equal_ignoring_case(name, "x-gzip")) {
        coding = Coding::gzip;
      } else if (equal_ignoring_case(name, "zstd")) {
        coding = Coding::zstd;
      } else {
        return std::nullopt;
      }
    }
  }
  return coding;
}

Result<std::string> decompress(Coding coding, std::string_view body, std::size_t bytes_max) {
  if (coding == Coding::gzip) return from_gzip(body, bytes_max);
  if (coding == Coding::zstd) return from_zstd(body, bytes_max);
  if (body.size() > bytes_max) return decompresses_too_large(bytes_max);
  return std::string(body);
}

}  // namespace narad::http
