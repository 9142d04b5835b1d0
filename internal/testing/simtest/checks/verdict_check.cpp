#include "internal/testing/simtest/checks/verdict_check.h"

#include <algorithm>
#include <utility>

#include "internal/offline/fsck/check.h"
#include "internal/offline/salvage/copy_reader.h"
#include "internal/offline/salvage/message_reader.h"
#include "internal/offline/salvage/selection.h"
#include "internal/testing/simtest/faults/disks.h"
#include "pkg/base/assert.h"

namespace narad::simtest {
namespace {

constexpr const char* kJudgedDirectory = "/judged/topics/jobs/p00000.quarantine";

}  // namespace

std::vector<CopyImage> copies_on(const sim::SimFs& disk, const std::string& host) {
  const auto image = image_of(disk);
  std::vector<CopyImage> copies;
  for (const std::string& path : image->all_paths()) {
    if (!path.ends_with('/') || path.find("/.deleted/") != path.npos || path == "/") continue;
    CopyImage copy{host, path.substr(0, path.size() - 1), {}};
    const std::vector<std::string> names = image->list(copy.path).value();
    if (!salvage::is_copy(names)) continue;
    for (const std::string& name : names) {
      if (auto bytes = image->seen_bytes(path + name)) copy.files[name] = std::move(*bytes);
    }
    copies.push_back(std::move(copy));
  }
  return copies;
}

std::size_t message_number(std::string_view payload) {
  return parse_number<std::size_t>(payload.substr(0, payload.find(' '))).value();
}

std::vector<salvage::Record> records_in(FileSystem& fs, const std::string& directory) {
  std::vector<salvage::Record> records;
  auto copy = salvage::describe_copy(fs, directory);
  if (!copy) return records;
  const auto reader = salvage::read_copy(fs, std::move(copy).value());
  while (auto item = reader->next()) {
    if (auto* record = std::get_if<salvage::Record>(&*item)) records.push_back(std::move(*record));
  }
  return records;
}

VerdictOracle::Records log_in(FileSystem& fs, const std::string& directory) {
  VerdictOracle::Records log;
  for (const salvage::Record& record : records_in(fs, directory)) {
    if (!record.detached) log[Offset(record.number)] = message_number(record.payload);
  }
  return log;
}

VerdictCheck::VerdictCheck(VerdictOracle& oracle, sim::Reach& reach, const sim::SimFs& owner_disk,
                           const std::string& owner_directory)
    : oracle_(oracle), reach_(reach), fs_(image_of(owner_disk)) {
  auto owner = salvage::describe_copy(*fs_, owner_directory);
  if (!owner) {
    oracle_.fail(owner.error().text());
    return;
  }
  owner_ = std::move(owner).value();
  oracle_.owner_has(owner_.first, log_in(*fs_, owner_directory));
}

VerdictCheck::Verdicts VerdictCheck::judge_copy(const CopyImage& copy) {
  name_ = cat(copy.host, ":", copy.path);
  if (fs_->stat(kJudgedDirectory)) NARAD_ASSERT(remove_tree(*fs_, kJudgedDirectory));
  NARAD_ASSERT(make_directories(*fs_, kJudgedDirectory));
  for (const auto& [name, bytes] : copy.files)
    NARAD_ASSERT(replace_file(*fs_, join_path(kJudgedDirectory, name), bytes));
  auto described = salvage::describe_copy(*fs_, kJudgedDirectory);
  if (!described || !oracle_.violation().empty()) return {};
  copy_ = std::move(described).value();
  salvage::OwnerFiles owner(*fs_, copy_, *fs_, owner_);
  Verdicts verdicts;
  const auto reader = salvage::read_messages(*fs_, copy_, {});
  while (std::optional<salvage::Item> item = reader->next()) {
    if (!std::holds_alternative<salvage::Record>(*item)) continue;
    auto& record = std::get<salvage::Record>(*item);
    const RecordVerdict verdict = owner.verdict_on(record);
    const std::size_t number = message_number(record.payload);
    // A straggler is judged by its stand-in, unless the owner still has the original.
    Offset offset(record.number);
    if (record.stand_in && (offset < owner_.first || !oracle_.is_owners(offset, number)))
      offset = record.stand_in->own;
    reach_.hit("verdict: about a straggler", record.stand_in ? 1 : 0);
    if (!record.detached || verdict != RecordVerdict::stranded)
      oracle_.check(name_, offset, number, verdict);
    reach_.hit(cat("verdict: ", to_string(verdict), offset < owner_.first ? ", freed" : "",
                   oracle_.is_owners(offset, number) ? "" : ", not the owner's"));
    verdicts.emplace_back(std::move(record), verdict);
  }
  return verdicts;
}

void VerdictCheck::check_offline(const CopyImage& copy) {
  const Verdicts verdicts = judge_copy(copy);
  if (verdicts.empty()) return;
  check_export(verdicts);
  check_diff(verdicts);
  check_fsck(verdicts);
}

void VerdictCheck::check_export(const Verdicts& verdicts) {
  salvage::Selection selection(*fs_, {copy_, std::nullopt}, {.against = owner_});
  for (const auto& [record, verdict] : verdicts) {
    if (is_accounted_for(verdict)) continue;
    const std::optional<salvage::Record> next = selection.next();
    if (!next || next->payload != record.payload)
      return oracle_.fail(cat("fsck salvage is wrong at offset ", record.number, " of ", name_));
  }
  if (selection.next()) oracle_.fail(cat("fsck salvage exports too much of ", name_));
}

void VerdictCheck::check_diff(const Verdicts& verdicts) {
  std::vector<Offset> lacking, expected;
  salvage::compare_copies(*fs_, copy_, owner_, [&](const salvage::ComparedRange& range) {
    for (Offset at = range.from; range.b_lacks() && at < range.to; at = at.next())
      lacking.push_back(at);
  });
  for (const auto& [record, verdict] : verdicts) {
    if (!record.detached && !record.stand_in && !is_accounted_for(verdict))
      expected.emplace_back(record.number);
  }
  // A diff compares stand-ins under their own offsets.
  for (const salvage::Record& record : records_in(*fs_, kJudgedDirectory)) {
    if (record.stand_in && !record.detached) std::erase(lacking, record.stand_in->own);
  }
  if (lacking == expected) return;
  oracle_.fail(cat("fsck diff finds that the owner lacks ", lacking.size(), " records of ", name_,
                   ", instead of ", expected.size()));
}

void VerdictCheck::check_fsck(const Verdicts& verdicts) {
  fsck::Report report;
  fsck::check_targets({{fs_.get(), kJudgedDirectory}, {fs_.get(), owner_.directory}}, report);
  const bool is_needed =
      std::ranges::any_of(verdicts, [](const auto& item) { return !is_redundant(item.second); });
  const bool is_cleared = std::ranges::any_of(report.findings(), [](const fsck::Finding& finding) {
    return finding.code == fsck::Code::copy_redundant || finding.code == fsck::Code::copy_empty;
  });
  if (is_cleared) reach_.hit("verdict: fsck calls a copy redundant");
  if (is_cleared == is_needed && (is_needed || !report.damaged()))
    oracle_.fail(cat("fsck disagrees about ", name_, ": ", report.text()));
}

void VerdictCheck::check_online(const CopyImage& copy, const wire::CopyReport& report,
                                bool provable) {
  const Verdicts verdicts = judge_copy(copy);
  if (verdicts.empty()) return;
  std::uint64_t accounted_for = 0, owners = 0, coincidences = 0, unacked = 0;
  for (const auto& [record, verdict] : verdicts) {
    const Offset offset(record.number);
    const bool is_owners =
        !record.detached && oracle_.is_owners(offset, message_number(record.payload));
    accounted_for += !record.detached && is_accounted_for(verdict) ? 1 : 0;
    owners += is_owners ? 1 : 0;
    // A message that is committed again may get its old offset, in another record.
    coincidences += is_owners && verdict == RecordVerdict::stranded ? 1 : 0;
    unacked += !is_owners && !(copy_.acks && copy_.acks->contains(offset)) ? 1 : 0;
  }
  const PartReport& part = report.parts.at(0);
  const std::string found = cat("the node finds ", part.at_owner, " records of ", name_,
                                " at the owner and ", part.stranded, " stranded, but ");
  // Only a running owner shows its opening, which can prove more than its files.
  if (part.at_owner < accounted_for) oracle_.fail(cat(found, "fsck finds ", accounted_for));
  // A source that has freed segments since they were copied cannot reproduce the move's receipt.
  if (const auto file = fs_->seen_bytes(join_path(owner_.directory, kMoveMarkerFileName))) {
    const std::optional<MoveMarker> marker = decode_marker_file(as_chars(*file));
    provable = provable && !(marker && copy_.first > marker->receipt.first);
  }
  if (part.at_owner > owners || (provable && part.at_owner + coincidences < owners))
    oracle_.fail(cat(found, "the owner has had ", owners));
  if (!part.unreadable.empty()) return reach_.hit("verdict: partial salvage");
  if (part.stranded < unacked) oracle_.fail(cat(found, unacked, " are stranded"));
}

}  // namespace narad::simtest
