#pragma once
// DumpLine builds one line of `narad fsck dump` from a type and named fields, either as a JSON
// object or as text of the form `type name=value ...`. Both forms escape control characters. Pure.
#include <cstdint>
#include <string>
#include <string_view>

#include "pkg/base/ids.h"
#include "pkg/json/writer.h"

namespace narad::salvage {

class DumpLine {
 public:
  DumpLine(bool json, std::string_view type);

  DumpLine& number(std::string_view name, std::uint64_t value);
  DumpLine& id(std::string_view name, std::uint64_t value);  // as 16 hex digits
  DumpLine& time(std::string_view name, UnixMillis value);
  DumpLine& text(std::string_view name, std::string_view value);
  // `value` must be one JSON value without line breaks.
  DumpLine& raw(std::string_view name, std::string_view value);
  // Adds the field only if it is true.
  DumpLine& flag(std::string_view name, bool value);
  // Adds a record's key and payload. JSON has them in full, under the names that `produce:batch`
  // uses. Text has only the beginning of a long payload.
  DumpLine& message(std::string_view key, std::string_view payload);

  // Returns the line, including its newline.
  std::string take();

 private:
  void append_text(std::string_view name, std::string_view value);

  bool json_;
  json::Writer object_;
  std::string text_;
};

}  // namespace narad::salvage
