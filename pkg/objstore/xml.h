#pragma once
// Parses a small XML document into a tree, with Expat. Attributes are dropped. Pure.
#include <string>
#include <string_view>
#include <vector>

#include "pkg/base/result.h"

namespace narad::objstore {

// Enough for a listing of 1,000 keys of the greatest length, with every byte percent-encoded.
inline constexpr std::size_t kXmlBytesMax = 4u << 20;
inline constexpr std::size_t kXmlDepthMax = 16;
inline constexpr std::size_t kXmlElementsMax = 50'000;

struct XmlElement {
  std::string name;
  std::string text;  // the character data directly inside the element
  std::vector<XmlElement> children;

  // Returns the text of the first child with that name, or an empty string.
  std::string_view text_of(std::string_view child) const;
};

// Returns the root element. Returns invalid_argument if the document is malformed or incomplete,
// exceeds a limit above, or has a DTD. Without a DTD, it cannot define entities.
Result<XmlElement> parse_xml(std::string_view document);

}  // namespace narad::objstore
