#include "internal/offline/salvage/record.h"

#include "pkg/base/text.h"

namespace narad::salvage {

std::string_view to_string(Gap::Kind kind) {
  switch (kind) {
    case Gap::Kind::damaged:
      return "damaged";
    case Gap::Kind::unreadable:
      return "unreadable";
    case Gap::Kind::torn:
      return "torn";
    case Gap::Kind::uncopied:
      return "uncopied";
  }
  return "unknown";
}

std::string describe(Range range, std::string_view unit) {
  if (range.count() == 1) return cat(unit, " ", range.from);
  return cat(unit, "s ", range.from, " to ", range.to - 1);
}

std::string describe(const Gap& gap, std::string_view unit) {
  std::string text(to_string(gap.kind));
  if (gap.kind == Gap::Kind::torn) text = "incomplete write, which is normal after a crash";
  if (gap.kind == Gap::Kind::uncopied) text = "not fully copied by the move";
  std::string_view separator = ": ";
  const auto add = [&](const std::string& part) {
    text += cat(separator, part);
    separator = ", ";
  };
  if (gap.bytes.count() > 0) add(describe(gap.bytes, "byte"));
  if (gap.numbers.count() > 0) {
    add(cat(describe(gap.numbers, unit), gap.open_ended ? " and possibly later ones" : ""));
  } else if (gap.open_ended) {
    add("an unknown number of records");
  } else if (gap.kind == Gap::Kind::damaged) {
    add("no record is missing there");
  }
  if (!gap.detail.empty()) text += cat(" (", gap.detail, ")");
  return text;
}

}  // namespace narad::salvage
