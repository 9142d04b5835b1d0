#include "cmd/narad/cluster/verify_report.h"

#include <set>
#include <utility>

#include "cmd/narad/common/view_parts.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"
#include "pkg/json/writer.h"

namespace narad::cli {
namespace {

std::string_view remedy_of_difference(std::string_view kind) {
  if (kind == "damaged") {
    return "The node now restores these records from another replica. Check its disk, and verify "
           "again. If the damage stays, the node's log says why.";
  }
  if (kind == "consumer_state") {
    return "The node now writes these files again, with what the other replicas know. Check its "
           "disk, and verify again.";
  }
  return "The records are intact but not the same, and nothing repairs that. Decide which copy is "
         "wrong, stop its node, move the partition's directory out of the data directory, and "
         "start the node. It then copies the partition again.";
}

}  // namespace

void VerifyReport::begin(std::string topic, std::uint32_t partition) {
  topic_ = std::move(topic);
  partition_ = partition;
  ++partitions_;
}

Result<std::string> VerifyReport::add_page(std::string body) {
  const Error unreadable(Errc::unknown_outcome, "the server's response is not a comparison");
  NARAD_TRY(const json::Document document, read_object(std::move(body), unreadable));
  const Fields page(document.root());
  const auto differences = page.objects("differences"), skipped = page.objects("skipped"),
             unchecked = page.objects("unchecked");
  if (!differences || !skipped || !unchecked) return unreadable;
  bytes_ += page.count("bytes");
  for (const Fields& f : *differences) {
    differences_.push_back({topic_, partition_, f.text("kind"), f.texts("nodes"),
                            f.count("segment"), f.count("from_offset"), f.count("to_offset")});
  }
  for (const Fields& f : *skipped)
    skipped_[{topic_, partition_, f.text("node")}] = f.text("reason");
  for (const Fields& f : *unchecked)
    unchecked_[{topic_, partition_, f.text("node")}] = f.text("reason");
  return page.text("next_page_token");
}

void VerifyReport::add_failure(const Error& error) {
  unchecked_[{topic_, partition_, ""}] = error.text();
}

std::string VerifyReport::progress() const {
  return cat("comparing ", topic_, '/', partition_, "; ", format_bytes(bytes_), " and ",
             counted(differences_.size(), "difference"), " so far\n");
}

std::string VerifyReport::summary() const {
  if (partitions_ == 0) return "No topic is replicated, so there is nothing to compare.\n";
  std::string out =
      cat(counted(partitions_, "partition"), ", ", format_bytes(bytes_), " compared: ");
  out += different() ? counted(differences_.size(), "difference") : "no difference";
  if (!skipped_.empty()) out += cat(", ", skipped_.size(), " skipped");
  if (incomplete()) out += cat(", ", unchecked_.size(), " could not be compared");
  return out + ".\n";
}

std::string VerifyReport::text() const {
  std::vector<Row> rows;
  std::set<std::string> kinds;
  for (const Difference& d : differences_) {
    const std::string offsets =
        d.to > d.from ? cat("offsets ", d.from, " to ", d.to - 1) : cat("before offset ", d.from);
    rows.push_back({cat(d.topic, '/', d.partition), joined(d.nodes), d.kind,
                    d.kind == "consumer_state"
                        ? "damaged acks, delivery counts, leases or fan-out cursors"
                        : cat("segment ", d.segment, ", ", offsets)});
    kinds.insert(d.kind);
  }
  for (const auto& [result, reasons] :
       {std::pair("unchecked", &unchecked_), {"skipped", &skipped_}}) {
    for (const auto& [replica, reason] : *reasons) {
      const auto& [topic, partition, node] = replica;
      rows.push_back({cat(topic, '/', partition), node.empty() ? "-" : node, result, reason});
    }
  }
  if (rows.empty()) return summary();
  std::string out = together(align({{"PARTITION"}, {"NODES"}, {"RESULT"}, {"DETAIL"}}, rows));
  for (const std::string& kind : kinds)
    out += cat("\n", kind, ": ", remedy_of_difference(kind), "\n");
  return cat(out, "\n", summary());
}

std::string VerifyReport::json() const {
  const char* const if_no_difference = incomplete() ? "incomplete" : "equal";
  json::Writer w;
  w.begin_object().member("result", different() ? "different" : if_no_difference);
  w.member("partitions", partitions_).member("bytes", bytes_).key("differences").begin_array();
  for (const Difference& d : differences_) {
    w.begin_object().member("topic", d.topic).member("partition", d.partition);
    w.member("kind", d.kind).key("nodes").begin_array();
    for (const std::string& node : d.nodes) w.value(node);
    w.end_array().member("segment", d.segment).member("from_offset", d.from);
    w.member("to_offset", d.to).member("remedy", remedy_of_difference(d.kind)).end_object();
  }
  w.end_array();
  for (const auto& [name, reasons] :
       {std::pair("skipped", &skipped_), {"unchecked", &unchecked_}}) {
    w.key(name).begin_array();
    for (const auto& [replica, reason] : *reasons) {
      const auto& [topic, partition, node] = replica;
      w.begin_object().member("topic", topic).member("partition", partition);
      if (!node.empty()) w.member("node", node);
      w.member("reason", reason).end_object();
    }
    w.end_array();
  }
  w.end_object();
  return w.take();
}

}  // namespace narad::cli
