// A saved check of any bytes: never a crash, and what is accepted survives being stored again.
#include <cstdlib>

#include "internal/offline/fsck/resume.h"
#include "pkg/base/checksum.h"

using namespace narad;

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const ByteView input{reinterpret_cast<const std::byte*>(data), size};
  // The checksum keeps most inputs out of the parser, so it also gets them with a valid one.
  Bytes summed(input.begin(), input.end());
  ByteWriter(summed).u64(xxh3(input, 0));
  for (const ByteView file : {input, ByteView(summed)}) {
    const auto state = fsck::decode_resume_state(file);
    if (!state) continue;
    const auto again = fsck::decode_resume_state(fsck::encode_resume_state(state.value()));
    if (!again || again.value() != state.value()) std::abort();
  }
  return 0;
}
