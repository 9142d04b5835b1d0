#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "internal/frontend/sqs/query/form.h"
#include "internal/frontend/sqs/query/query_json.h"
#include "internal/frontend/sqs/query/xml.h"
#include "internal/frontend/sqs/sqs_for_test.h"
#include "pkg/base/text.h"

namespace narad::sqs {
namespace {

// Returns the JSON, or the error's code.
std::string translated(std::string form, std::string target = "/") {
  http::Request request;
  request.target = std::move(target);
  request.body = std::move(form);
  const Result<std::string> text = form_as_json(request, action_in_form(request), true);
  return text ? text.value() : std::string(code_of(text));
}

std::string as_xml(std::string_view action, http::Response response) {
  convert_to_xml(response, action, "7");
  return response.body.substr(response.body.find("/\">") + 3);
}

TEST(SqsForm, ListsMapsAndNumbers_GetTheirJsonShapes) {
  EXPECT_EQ(translated("Version=1&Action=UntagQueue&TagKey.10=c&TagKey.2=a+%26&AttributeNames="),
            R"({"TagKeys":["a &","c"]})");
  EXPECT_EQ(translated("Action=CreateQueue&Tag.Key=k&Tag.Value="), R"({"tags":{"k":""}})");
  EXPECT_EQ(translated("Tag.1.Key=k&Tag.1.Value=v", "/0/q?Action=TagQueue&X-Amz-Date=1"),
            R"({"QueueUrl":"/0/q","Tags":{"k":"v"}})");
  const std::string entry = "&SendMessageBatchRequestEntry.1.";
  EXPECT_EQ(
      translated(
          cat("Action=SendMessageBatch&QueueUrl=q", entry, "DelaySeconds=5", entry,
              "MessageAttribute.1.Name=a.b", entry, "MessageAttribute.1.Value.DataType=String"),
          "/0/r"),
      R"({"QueueUrl":"q","Entries":[{"DelaySeconds":5,"MessageAttributes":{"a.b":{"DataType":"String"}}}]})");
}

TEST(SqsForm, AmbiguousOrBeyondALimit_IsRefused) {
  std::string many;
  for (std::size_t n = 0; n <= kFormParametersMax; ++n) many += cat('p', n, "=&");
  for (const std::string& form :
       std::vector<std::string>{"a=1&a=2", "a=1&a.b=2", "a=%zz", "a=%ff", "TagKey.1001=a",
                                "TagKey.-1=a", "TagKey.1=a&TagKey.01=b", "TagKey.1=a&TagKey.x=b",
                                "a.a.a.a.a.a.a.a.a=", std::string(257, 'a'), many})
    EXPECT_EQ(translated(form), "MalformedInput") << form.substr(0, 40);
  EXPECT_EQ(translated("MessageBody=%ff"), "InvalidMessageContents");
  EXPECT_EQ(translated("DelaySeconds=1,\"a\":2"), "InvalidParameterValue");
  EXPECT_EQ(translated("Attribute.1.Name=a"), "MissingParameter");
  EXPECT_EQ(translated("Attribute.1.Value=a"), "MissingParameter");
}

TEST(SqsXml, Result_HasFlatListsAndKeepsTextAsText) {
  EXPECT_EQ(
      as_xml(
          "A",
          http::json_response(
              200,
              R"({"Messages":[{"Body":"<&]]>\r\n\u0001\uffff","Attributes":{"k":"v"}},{}],"Successful":[{"N":1}]})")),
      "<AResult><Message><Body>&lt;&amp;]]&gt;&#xD;\n\ufffd\ufffd</Body><Attribute><Name>k</"
      "Name><Value>v</Value>"
      "</Attribute></Message><Message></Message><AResultEntry><N>1</N></AResultEntry></AResult>"
      "<ResponseMetadata><RequestId>7</RequestId></ResponseMetadata></AResponse>");
}

TEST(SqsXml, Error_HasItsCodeAndNamesTheQueuesAttributes) {
  EXPECT_EQ(
      as_xml("", fault_response(bad_input("<raise retention_ms, not local_retention_ms"))),
      "<Error><Type>Sender</Type><Code>InvalidParameterValue</Code><Message>&lt;raise "
      "MessageRetentionPeriod, not "
      "local_retention_ms</Message><Detail/></Error><RequestId>7</RequestId></ErrorResponse>");
}

TEST(SqsQueryJson, OnlyARequestThatAcceptsNoXml_GetsIt) {
  for (const auto& [accept, xml] :
       {std::pair("application/json", false), std::pair("application/json, */*;q=0", false),
        std::pair("application/json, text/plain, */*", true),
        std::pair("text/xml, application/json", true), std::pair("", true)}) {
    http::Request request;
    request.headers.add("Accept", accept);
    EXPECT_EQ(gets_xml(request), xml) << accept;
  }
}

TEST(SqsQueryJson, Response_HasTheEnvelopeAndListsForMaps) {
  const auto converted = [](http::Response response) {
    convert_to_query_json(response, "ReceiveMessage", "7");
    return response.body;
  };
  for (const auto& [given, messages] :
       {std::pair("{}", "null"),
        std::pair(R"({"Messages":[{"Body":"\"","Attributes":{"Tags":"v"}}]})",
                  R"([{"Body":"\"","Attributes":[{"Name":"Tags","Value":"v"}]}])")}) {
    EXPECT_EQ(converted(http::json_response(200, given)),
              cat(R"({"ReceiveMessageResponse":{"ReceiveMessageResult":{"messages":)", messages,
                  R"(},"ResponseMetadata":{"RequestId":"7"}}})"));
  }
  EXPECT_EQ(
      converted(fault_response(bad_input("no"))),
      R"({"Error":{"Code":"InvalidParameterValue","Message":"no","Type":"Sender"},"RequestId":"7"})");
}

}  // namespace
}  // namespace narad::sqs
