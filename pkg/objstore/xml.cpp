#include "pkg/objstore/xml.h"

#include <expat.h>

#include <memory>

#include "pkg/base/assert.h"
#include "pkg/base/text.h"

namespace narad::objstore {
namespace {

// The state of Expat's callbacks. Expat may call them a few more times after it has been stopped.
struct TreeBuilder {
  XML_Parser parser;
  std::vector<XmlElement> open = {XmlElement()};  // the first one receives the root as its child
  std::size_t elements = 0;
  std::string_view refusal = {};

  void refuse(std::string_view why) {
    if (refusal.empty()) XML_StopParser(parser, XML_FALSE);
    refusal = why;
  }

  static void on_start(void* self, const XML_Char* name, const XML_Char**) noexcept {
    auto& builder = *static_cast<TreeBuilder*>(self);
    if (builder.open.size() > kXmlDepthMax) return builder.refuse("it is nested too deeply");
    if (++builder.elements > kXmlElementsMax) return builder.refuse("it has too many elements");
    builder.open.push_back({name, {}, {}});
  }

  static void on_end(void* self, const XML_Char*) noexcept {
    auto& builder = *static_cast<TreeBuilder*>(self);
    if (!builder.refusal.empty()) return;
    XmlElement element = std::move(builder.open.back());
    builder.open.pop_back();
    builder.open.back().children.push_back(std::move(element));
  }

  static void on_text(void* self, const XML_Char* text, int bytes) noexcept {
    static_cast<TreeBuilder*>(self)->open.back().text.append(text, static_cast<std::size_t>(bytes));
  }

  static void on_doctype(void* self, const XML_Char*, const XML_Char*, const XML_Char*,
                         int) noexcept {
    static_cast<TreeBuilder*>(self)->refuse("it has a DTD");
  }
};

}  // namespace

std::string_view XmlElement::text_of(std::string_view child) const {
  for (const XmlElement& element : children) {
    if (element.name == child) return element.text;
  }
  return {};
}

Result<XmlElement> parse_xml(std::string_view document) {
  if (document.size() > kXmlBytesMax) return bad_input("invalid XML: it is too large");
  const std::unique_ptr<XML_ParserStruct, decltype(&XML_ParserFree)> parser(
      XML_ParserCreate("UTF-8"), XML_ParserFree);
  NARAD_ASSERT(parser != nullptr, "out of memory for an XML parser");
  TreeBuilder builder{parser.get()};
  XML_SetUserData(parser.get(), &builder);
  XML_SetElementHandler(parser.get(), TreeBuilder::on_start, TreeBuilder::on_end);
  XML_SetCharacterDataHandler(parser.get(), TreeBuilder::on_text);
  XML_SetStartDoctypeDeclHandler(parser.get(), TreeBuilder::on_doctype);
  const XML_Status status =
      XML_Parse(parser.get(), document.data(), static_cast<int>(document.size()), XML_TRUE);
  if (!builder.refusal.empty()) return bad_input(cat("invalid XML: ", builder.refusal));
  if (status != XML_STATUS_OK) {
    return bad_input(cat("invalid XML: ", XML_ErrorString(XML_GetErrorCode(parser.get()))));
  }
  return std::move(builder.open.front().children.front());
}

}  // namespace narad::objstore
