#pragma once
// VerdictCheck lets the offline tools judge copies of a partition against its owner's files. Each
// verdict must be true, and all tools must agree. It also checks the reports of the online tools.
#include <map>
#include <string>
#include <vector>

#include "internal/core/wire/quarantine_messages.h"
#include "internal/offline/salvage/compare_copies.h"
#include "internal/testing/simtest/checks/verdict_oracle.h"
#include "pkg/sim/reach.h"
#include "pkg/sim/sim_fs.h"

namespace narad::simtest {

// The files that a directory had at one moment. Any of them could be in a quarantine later.
struct CopyImage {
  std::string host, path;
  std::map<std::string, Bytes> files;  // by name
};
// Returns every copy of a partition on the disk: live, stale, staged or quarantined.
std::vector<CopyImage> copies_on(const sim::SimFs& disk, const std::string& host);

// Payloads begin with the message's number.
std::size_t message_number(std::string_view payload);
// Returns the intact records in the directory, also those that are no part of its log.
std::vector<salvage::Record> records_in(FileSystem& fs, const std::string& directory);
// Returns those of its log.
VerdictOracle::Records log_in(FileSystem& fs, const std::string& directory);

class VerdictCheck {
 public:
  // Takes an image of the owner's disk. The references must outlive this object.
  VerdictCheck(VerdictOracle& oracle, sim::Reach& reach, const sim::SimFs& owner_disk,
               const std::string& owner_directory);

  void check_offline(const CopyImage& copy);
  // `report` is that of a complete salvage or removal, during which the owner has not changed.
  // `provable`: the tool must recognise every record that the owner has had.
  void check_online(const CopyImage& copy, const wire::CopyReport& report, bool provable);

 private:
  using Verdicts = std::vector<std::pair<salvage::Record, RecordVerdict>>;
  // Puts the copy beside the owner's files, and returns the checked verdicts of its records.
  Verdicts judge_copy(const CopyImage& copy);
  void check_export(const Verdicts& verdicts);
  void check_diff(const Verdicts& verdicts);
  void check_fsck(const Verdicts& verdicts);

  VerdictOracle& oracle_;
  sim::Reach& reach_;
  const std::unique_ptr<sim::SimFs> fs_;
  salvage::Copy owner_, copy_;
  std::string name_;  // of the copy
};

}  // namespace narad::simtest
