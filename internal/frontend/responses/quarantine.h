#pragma once
// The responses of the quarantine routes. Pure.
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "internal/core/wire/quarantine_messages.h"
#include "internal/frontend/responses/fields.h"

namespace narad::responses {

// A copy, with its node. A reader gets `kind` and `salvage` only as words.
struct ListedCopy : QuarantinedCopy {
  std::string node, kind_word;
  std::string salvage_word;  // empty if no salvage has begun
};

struct QuarantineBody {
  std::vector<ListedCopy> copies;
  std::uint64_t left_out = 0;
  std::vector<NodeError> unanswered;
};

// The copies of one node, which leave the cluster with it.
struct NodeCopies {
  static constexpr std::size_t kListedMax = 5;
  std::uint64_t count = 0, bytes = 0;
  std::vector<ListedCopy> copies;
  std::string error;  // set if the copies could not be listed
};
// Copies that were left out count only if all those that are listed belong to `node`.
NodeCopies copies_on(const std::string& node, const QuarantineBody& quarantine);

// The response to a salvage or a removal.
struct CopyReportBody : wire::CopyReport {
  std::string node, path;
  bool dry_run = false;
};

void describe(QuarantineBody& m, json::Table& t);
void describe(NodeCopies& m, json::Table& t);
void describe(CopyReportBody& m, json::Table& t);

}  // namespace narad::responses
