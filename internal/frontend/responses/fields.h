#pragma once
// The parts that several responses share. Pure.
#include <string>
#include <string_view>

#include "internal/core/model/operations/operations.h"
#include "pkg/json/table.h"

namespace narad::responses {

// Returns the JSON of a response, with a final newline.
template <class T>
std::string to_body(const T& response) {
  return json::encode<T>(response, [](T& m, json::Table& t) { describe(m, t); }) + '\n';
}

// Guards fields that are written only if `written` holds. A reader always looks for them.
inline bool when(const json::Table& t, bool written) { return written || t.reading(); }
// A time in Unix seconds, which is left out while it is 0.
void seconds_field(json::Table& t, std::string_view name, UnixMillis& time);

// A reason, as a code for programs and a sentence for operators.
struct RuleDetail {
  std::string rule, detail;
};

// A node that did not answer, and why.
struct NodeError {
  std::string node, error;
};

void describe(RuleDetail& m, json::Table& t);
void describe(NodeError& m, json::Table& t);
void describe(TopicPartition& m, json::Table& t);
void describe(PartitionCopy& m, json::Table& t);

}  // namespace narad::responses
