#pragma once
// Translates between plan files and a cluster: broker ids become member ids, paths become disk ids,
// and the further items of Kafka's `replicas` become followers, or entries for replica children.
// The server checks the rest (PlanCheck). Pure.
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "internal/placement/plans/messages.h"
#include "internal/placement/plans/plan_file.h"

namespace narad::plans {

// Return null if there is no such item.
const LayoutTopic* find_topic(const Layout& layout, std::string_view name);
const LayoutPartition* find_partition(const Layout& layout, const TopicPartition& partition);
const LayoutMember* find_member(const Layout& layout, std::string_view id);

// Returns the part of an assignment that the functions of model/replica_moves.h read.
Assignment as_assignment(const LayoutPartition& partition);

// Member ids by broker id, from --map.
using BrokerMap = std::map<std::string, std::string, std::less<>>;
// Parses items such as "4=n4". Returns invalid_argument if one is malformed or contradicts another.
Result<BrokerMap> parse_broker_map(const std::vector<std::string>& items);

// Returns the id of the member that `name` stands for: the one in `map`, or else the member with
// that id, or else, for a number, the only member whose id ends in that number. The error is
// not_found, and says how to name the member.
Result<std::string> member_named(const Layout& layout, const BrokerMap& map, std::string_view name);

struct ResolveOptions {
  BrokerMap map{};
  bool change_replicas = false;
  bool replicate = false;  // as `change_replicas`, and a topic with one copy gets real replicas
};

struct Resolved {
  PlanRequest request;                  // without the entries that have a problem
  std::vector<std::size_t> file_entry;  // for each of request.entries, its index in the file
  // For the operator, most important first: changes to the number of copies, ignored nodes, and
  // the file's own notices. Their number does not grow with the file.
  std::vector<std::string> notices;
  // The nodes in "replicas" that got no entry, because the topic has fewer copies.
  std::uint64_t missing_copies = 0;
  std::uint64_t problem_count = 0;
  std::vector<Problem> problems;  // the first kProblemsListed; `entry` is an index in the file
};
Resolved resolve(const PlanFile& file, const Layout& layout, const ResolveOptions& options);

// Adds the problems that the server found in `resolved.request`, in the order of the file.
void add_problems(Resolved& resolved, const PlanCheck& check);

// Returns the plan file in Narad's form that asks for `placements`, with the present location of
// each partition as its `from`. Partitions that do not exist are left out.
PlanFile to_file(const std::vector<Placement>& placements, const Layout& layout);

// Returns `file` in Kafka's form. A partition and its replicas become one entry. A member is
// written as a broker id if member_named() maps one to it, and otherwise as a string, with a
// notice.
PlanFile to_kafka_form(const PlanFile& file, const Layout& layout, const BrokerMap& map);

// Returns "a, b, c, d, e and 7 more".
std::string some_of(const std::vector<std::string>& names);

}  // namespace narad::plans
