#include "internal/frontend/sqs/query/xml.h"

#include <algorithm>

#include "internal/frontend/sqs/names.h"
#include "internal/frontend/sqs/query/members.h"
#include "pkg/json/fields.h"
#include "pkg/json/text.h"

namespace narad::sqs {
namespace {

constexpr std::string_view kReplacement = "\xef\xbf\xbd";

// The recursion is as deep as a response of an action.
// NOLINTBEGIN(misc-no-recursion)
class XmlOfJson {
 public:
  explicit XmlOfJson(std::string_view action) : action_(action) {}

  void open_document(std::string_view name) {
    out_ = cat(R"(<?xml version="1.0" encoding="UTF-8"?><)", name, R"( xmlns=")",
               action_ == kCallerIdentity ? "https://sts.amazonaws.com/doc/2011-06-15/"
                                          : "http://queue.amazonaws.com/doc/2012-11-05/",
               R"(">)");
  }
  void open(std::string_view name) { out_ += cat('<', name, '>'); }
  void empty(std::string_view name) { out_ += cat('<', name, "/>"); }
  void close(std::string_view name) { out_ += cat("</", name, '>'); }
  void text(std::string_view name, std::string_view utf8) {
    open(name);
    escape(utf8);
    close(name);
  }
  void element(std::string_view name, json::Value value) {
    if (!value.is(json::Kind::object))
      return text(name, value.is(json::Kind::string) ? value.as_string() : value.raw());
    open(name);
    for (std::size_t i = 0; i < value.size(); ++i) member(value.member(i));
    close(name);
  }
  std::string take() { return std::move(out_); }

 private:
  void member(const json::Member& given) {
    const auto* known = std::ranges::find(kQueryMembers, given.name, &QueryMember::json);
    if (known == kQueryMembers.end() || known->shape == Shape::number)
      return element(given.name, given.value);
    const std::string name = known->name_in(action_);
    for (std::size_t i = 0; i < given.value.size(); ++i) {
      if (known->shape == Shape::list) {
        element(name, given.value.element(i));
        continue;
      }
      open(name);
      text(known->key, given.value.member(i).name);
      element("Value", given.value.member(i).value);
      close(name);
    }
  }

  void escape(std::string_view utf8) {
    for (const char c : utf8) {
      if (c == '&') {
        out_ += "&amp;";
      } else if (c == '<') {
        out_ += "&lt;";
      } else if (c == '>') {
        out_ += "&gt;";
      } else if (c == '\r') {
        out_ += "&#xD;";  // a parser would turn it into a line feed
      } else if (static_cast<std::uint8_t>(c) < 0x20 && c != '\t' && c != '\n') {
        out_ += kReplacement;
      } else if ((c == '\xbe' || c == '\xbf') && out_.ends_with(kReplacement.substr(0, 2))) {
        out_ += kReplacement.back();  // for U+FFFE or U+FFFF
      } else {
        out_ += c;
      }
    }
  }

  const std::string_view action_;
  std::string out_;
};
// NOLINTEND(misc-no-recursion)

}  // namespace

void convert_to_xml(http::Response& response, std::string_view action,
                    std::string_view request_id) {
  const auto document = json::Document::parse(std::move(response.body), json::kBodyDepthMax);
  const json::Value root = document.value().root();
  const std::optional<std::string_view> error = response.headers.get("x-amzn-query-error");
  const std::string name = cat(error ? "Error" : action, "Response");
  XmlOfJson xml(action);
  xml.open_document(name);
  if (error) {
    xml.open("Error");
    xml.text("Type", error->substr(error->find(';') + 1));
    xml.text("Code", error->substr(0, error->find(';')));
    xml.text("Message", json::get<std::string_view>(root, "message").value_or(""));
    xml.empty("Detail");
    xml.close("Error");
    xml.text("RequestId", request_id);
  } else {
    xml.element(cat(action, "Result"), root);
    xml.open("ResponseMetadata");
    xml.text("RequestId", request_id);
    xml.close("ResponseMetadata");
  }
  xml.close(name);
  response.body = xml.take();
  response.content_type = "text/xml";
}

}  // namespace narad::sqs
