#include "internal/frontend/sqs/query/query_json.h"

#include <algorithm>

#include "internal/frontend/sqs/query/form.h"
#include "internal/frontend/sqs/query/members.h"
#include "pkg/http/accept.h"
#include "pkg/json/fields.h"
#include "pkg/json/text.h"
#include "pkg/json/writer.h"

namespace narad::sqs {
namespace {

// Returns the name of the action's list that begins with a small letter, and is null if empty.
std::string_view special_list_of(std::string_view action) {
  if (action == "ReceiveMessage") return "messages";
  return action == "ListQueues" ? "queueUrls" : "";
}

// A map becomes a list of its entries. The recursion is as deep as a response of an action.
// NOLINTNEXTLINE(misc-no-recursion)
void write_query_value(json::Writer& w, std::string_view name, json::Value value) {
  const auto* known = std::ranges::find(kQueryMembers, name, &QueryMember::json);
  if (known != kQueryMembers.end() && known->shape == Shape::map) {
    w.begin_array();
    for (std::size_t i = 0; i < value.size(); ++i) {
      w.begin_object().member(known->key, value.member(i).name);
      w.key("Value").raw(value.member(i).value.raw()).end_object();
    }
    w.end_array();
  } else if (value.is(json::Kind::array)) {
    w.begin_array();
    for (std::size_t i = 0; i < value.size(); ++i) write_query_value(w, "", value.element(i));
    w.end_array();
  } else if (value.is(json::Kind::object)) {
    w.begin_object();
    for (std::size_t i = 0; i < value.size(); ++i)
      write_query_value(w.key(value.member(i).name), value.member(i).name, value.member(i).value);
    w.end_object();
  } else {
    w.raw(value.raw());
  }
}

void write_query_result(json::Writer& w, std::string_view action, json::Value result) {
  std::string_view missing = special_list_of(action);
  w.key(cat(action, "Result")).begin_object();
  for (std::size_t i = 0; i < result.size(); ++i) {
    const auto [name, value] = result.member(i);
    const bool is_special = !missing.empty() && value.is(json::Kind::array);
    write_query_value(w.key(is_special ? std::exchange(missing, "") : name), name, value);
  }
  if (!missing.empty()) w.key(missing).null();
  w.end_object();
}

}  // namespace

bool gets_xml(const http::Request& request) {
  const auto accepts = [&request](std::string_view type) {
    return http::accept_quality(request.headers, "Accept", type).value_or(0) > 0;
  };
  return uses_query(request) &&
         (!accepts("application/json") || accepts("text/xml") || accepts("application/xml") ||
          accepts("text/*") || accepts("application/*") || accepts("*/*"));
}

void convert_to_query_json(http::Response& response, std::string_view action,
                           std::string_view request_id) {
  const auto document = json::Document::parse(std::move(response.body), json::kBodyDepthMax);
  const json::Value root = document.value().root();
  json::Writer w;
  w.begin_object();
  if (const std::optional<std::string_view> error = response.headers.get("x-amzn-query-error")) {
    w.key("Error").begin_object().member("Code", error->substr(0, error->find(';')));
    w.member("Message", json::get<std::string_view>(root, "message").value_or(""));
    w.member("Type", error->substr(error->find(';') + 1)).end_object();
    w.member("RequestId", request_id);
  } else {
    write_query_result(w.key(cat(action, "Response")).begin_object(), action, root);
    w.key("ResponseMetadata").begin_object().member("RequestId", request_id).end_object();
    w.end_object();
  }
  response.body = w.end_object().take();
  response.content_type = "application/json";
}

}  // namespace narad::sqs
