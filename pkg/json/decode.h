#pragma once
// Decodes the JSON request bodies of the HTTP API into structs. The rules are the same for every
// route:
//
//  - The body is exactly one value, and unknown fields are rejected.
//  - Field names are matched without regard to ASCII case. A name may repeat only with the same
//    value.
//  - Integers must be in range and have no fraction, exponent or quotes.
//  - null leaves a field unchanged (an optional becomes empty). A null body acts as an empty
//  object.
//
//   NARAD_TRY(auto body, json::parse_body(std::move(text)));
//   CreateTopic out;
//   json::Decoder d(body.root());
//   d.field("name", out.name).field("partitions", out.partitions).raw("schema", out.schema);
//   d.each("grants", [&](json::Value v) { return decode_grant(v, out.grants.emplace_back()); });
//   NARAD_TRY(d.finish());   // on error, discard `out`: it may be partly filled
#include <string>

#include "pkg/json/fields.h"

namespace narad::json {

// Parses one value nested at most kBodyDepthMax deep. Error texts begin with "invalid json: ".
Result<Document> parse_body(std::string text);
// The same with another limit, for a body that wraps a document with a depth limit of its own.
Result<Document> parse_body(std::string text, std::size_t depth_max);

// Fields in the dialect of request bodies. Its errors are invalid_argument and begin with
// "invalid json: ".
class Decoder : public Fields {
 public:
  explicit Decoder(Value object, std::string where = {});
};

}  // namespace narad::json
