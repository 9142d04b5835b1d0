#pragma once
// ObjectCheck verifies the bytes of one object as they arrive: the checksum of each chunk, the
// frames in it, and the SHA-256 of the whole. It does no I/O, and keeps at most one chunk beyond
// the bytes that it was last given. One thread at a time may use it.
#include <memory>
#include <string>
#include <vector>

#include "internal/offline/fsck/copy.h"
#include "internal/storage/tiering/format/object_index.h"

struct evp_md_ctx_st;

namespace narad::fsck {

struct ObjectFlaw {
  enum class Kind : std::uint8_t {
    chunk,   // the bytes are not those that were uploaded
    frames,  // the segment was damaged before its upload, and lacks these records
    digest,  // the chunks verify, but the SHA-256 is not that in the object's name
  };
  Kind kind = Kind::chunk;
  Span bytes;
  Span offsets;
};

class ObjectCheck {
 public:
  // REQUIRES: decode_index_of(segment) has returned `index`.
  ObjectCheck(const tiering::RemoteSegment& segment, tiering::ObjectIndex index);

  // Takes the next bytes of the object. Fails with unavailable if a newer release wrote a frame.
  Result<void> feed(std::string_view bytes);
  // REQUIRES: the whole object has been fed, including its index. Call once.
  std::vector<ObjectFlaw> finish();

 private:
  Result<void> check_chunk(const tiering::Chunk& chunk, ByteView bytes);

  const tiering::RemoteSegment segment_;
  const tiering::ObjectIndex index_;
  std::unique_ptr<evp_md_ctx_st, void (*)(evp_md_ctx_st*)> digest_;
  std::size_t next_chunk_ = 0;
  std::string pending_;  // the beginning of that chunk
  std::vector<ObjectFlaw> flaws_;
};

}  // namespace narad::fsck
