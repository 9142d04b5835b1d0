#include "internal/offline/fsck/object_check.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>

#include <algorithm>

#include "pkg/base/assert.h"
#include "pkg/seglog/scan.h"

namespace narad::fsck {
namespace {

EVP_MD_CTX* begin_sha256() {
  // The host's OpenSSL configuration may name modules that a static binary cannot load.
  OPENSSL_init_crypto(OPENSSL_INIT_NO_LOAD_CONFIG, nullptr);
  EVP_MD_CTX* context = EVP_MD_CTX_new();
  const bool begun = context != nullptr && EVP_DigestInit_ex(context, EVP_sha256(), nullptr) == 1;
  NARAD_ASSERT(begun, "out of memory for SHA-256");
  return context;
}

}  // namespace

ObjectCheck::ObjectCheck(const tiering::RemoteSegment& segment, tiering::ObjectIndex index)
    : segment_(segment), index_(std::move(index)), digest_(begin_sha256(), EVP_MD_CTX_free) {}

Result<void> ObjectCheck::feed(std::string_view bytes) {
  EVP_DigestUpdate(digest_.get(), bytes.data(), bytes.size());
  for (; next_chunk_ < index_.chunks.size(); ++next_chunk_) {
    const tiering::Chunk& chunk = index_.chunks[next_chunk_];
    const std::string_view part = bytes.substr(0, chunk.bytes - pending_.size());
    bytes.remove_prefix(part.size());
    pending_ += part;
    if (pending_.size() < chunk.bytes) break;
    NARAD_TRY(check_chunk(chunk, as_bytes(pending_)));
    pending_.clear();
  }
  return ok();
}

Result<void> ObjectCheck::check_chunk(const tiering::Chunk& chunk, ByteView bytes) {
  if (!tiering::verifies(index_.log, chunk, bytes)) {
    flaws_.push_back({ObjectFlaw::Kind::chunk,
                      {chunk.at, chunk.at + chunk.bytes},
                      {chunk.base.value(), chunk.end.value()}});
    return ok();
  }
  seglog::MemorySource source(bytes);
  seglog::SegmentScanner scanner(source, {.log = index_.log,
                                          .expected = chunk.base,
                                          .bytes = bytes.size(),
                                          .end = chunk.end,
                                          .name = tiering::name_of(segment_)});
  for (;;) {
    NARAD_TRY(const bool more, scanner.next());
    if (!more) return ok();
    const seglog::ScanItem& item = scanner.item();
    if (item.kind != seglog::ScanItem::Kind::damage || item.from == item.to) continue;
    flaws_.push_back({ObjectFlaw::Kind::frames,
                      {chunk.at + item.at, chunk.at + item.at + item.bytes},
                      {item.from.value(), item.to.value()}});
  }
}

std::vector<ObjectFlaw> ObjectCheck::finish() {
  objstore::Sha256 digest{};
  EVP_DigestFinal_ex(digest_.get(), digest.data(), nullptr);
  const bool explained = std::ranges::count(flaws_, ObjectFlaw::Kind::chunk, &ObjectFlaw::kind) > 0;
  if (digest != segment_.sha256 && !explained) {
    flaws_.push_back({ObjectFlaw::Kind::digest,
                      {0, segment_.object_bytes()},
                      {segment_.base.value(), segment_.end.value()}});
  }
  return std::move(flaws_);
}

}  // namespace narad::fsck
