#pragma once
// Decodes JSON bodies from other nodes, in the dialect json::kRequiredFields. Sizes are checked
// before values are stored. Pure.
//
//   return decode_object<Answer>({"the answer", kBytesMax}, body, [](Fields& f, Answer& m) {
//     f.field("leader", m.leader, 255).field("index", m.index);
//   });
#include <string>
#include <string_view>

#include "pkg/base/result.h"
#include "pkg/base/text.h"
#include "pkg/json/fields.h"

namespace narad::wire {

using json::Fields;

// The limits of a name, an id and a free text in any body.
inline constexpr std::size_t kNameBytesMax = 255;
inline constexpr std::size_t kIdBytesMax = 255;
inline constexpr std::size_t kTextBytesMax = 4096;

struct BodyKind {
  std::string_view what;  // for errors: "the heartbeat"
  std::size_t bytes_max;
};

// Parses `body` and calls `read` with the fields of its root object. On failure, returns
// invalid_argument naming the field.
template <class T, class FieldsOf = Fields, class F>
Result<T> decode_object(BodyKind kind, std::string_view body, F read) {
  const auto bad = [&](std::string_view why) {
    return Error(Errc::invalid_argument, cat(kind.what, " cannot be read: ", why));
  };
  if (body.size() > kind.bytes_max) return bad("it is too long");
  auto document = json::Document::parse(std::string(body), 8);
  if (!document) return bad(document.error().text());
  T out;
  FieldsOf f(document.value().root());
  read(f, out);
  if (!f.ok()) return bad(f.problem());
  return out;
}

}  // namespace narad::wire
