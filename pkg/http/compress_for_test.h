#pragma once
// Compresses request bodies for tests.
#include <zlib.h>
#include <zstd.h>

#include <string>

#include "pkg/base/assert.h"
#include "pkg/http/content_coding.h"

namespace narad::http {

// REQUIRES: `coding` is gzip or zstd.
inline std::string compressed(Coding coding, std::string plain) {
  std::string out(plain.size() + plain.size() / 100 + 1000, '\0');
  if (coding == Coding::zstd) {
    out.resize(ZSTD_compress(out.data(), out.size(), plain.data(), plain.size(), 1));
    return out;
  }
  z_stream stream{};
  const int started = deflateInit2(&stream, 1, Z_DEFLATED, MAX_WBITS + 16, 8, Z_DEFAULT_STRATEGY);
  NARAD_ASSERT(started == Z_OK);
  stream.next_in = reinterpret_cast<Bytef*>(plain.data());
  stream.avail_in = static_cast<uInt>(plain.size());
  stream.next_out = reinterpret_cast<Bytef*>(out.data());
  stream.avail_out = static_cast<uInt>(out.size());
  const int status = deflate(&stream, Z_FINISH);
  NARAD_ASSERT(status == Z_STREAM_END);
  out.resize(stream.total_out);
  deflateEnd(&stream);
  return out;
}

}  // namespace narad::http
