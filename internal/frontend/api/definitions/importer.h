#pragma once
// Importer makes a cluster match its definitions. It creates and changes, but deletes no topic,
// user, key, schema or child link. Runs on the node's event loop.
#include <set>
#include <string>

#include "internal/frontend/api/definitions/definitions.h"
#include "internal/frontend/api/routes.h"
#include "internal/frontend/api/topics/loss_guard.h"
#include "pkg/async/timeout.h"

namespace narad::api {

struct ImportReport {
  std::vector<std::string> changes = {};
  std::vector<std::string> notes = {};     // what the operator still has to do, or should know
  std::vector<std::string> warnings = {};  // of unsettled messages that are given up, or may be
  bool complete = true;                    // false if the time ran out
};

// Takes the SQS attributes that would have no effect out of `wanted`, and leaves a note for each.
// They are not refused, because an earlier release has stored and exported them. The arguments
// outlive the task.
Task<void> drop_unusable_attributes(Context& context, Definitions& wanted);

class Importer {
 public:
  // Changes `rehearsal` instead of the cluster, unless it is null. The arguments outlive the
  // object.
  Importer(Context& context, security::Caller caller, LossGuard& guard,
           metastore::Proposer* rehearsal)
      : context_(context), caller_(std::move(caller)), guard_(guard), rehearsal_(rehearsal) {}

  // Stops at the first error, which names the entry's line, and begins no entry after `deadline`.
  // The order of the topics in `wanted` makes no difference.
  Task<Result<void>> run(const Definitions& wanted, std::optional<Deadline> deadline);
  // Makes run() fail at a topic that exists and is not paused.
  void change_only_paused(bool only) { changes_only_paused_ = only; }
  const ImportReport& report() const { return report_; }

 private:
  metastore::ViewPtr view() const {
    return rehearsal_ ? rehearsal_->view() : context_.broker.view();
  }

  Task<Result<void>> match_user(const UserDefinition& wanted);
  Task<Result<void>> create_user(const UserDefinition& wanted);
  Task<Result<void>> add_keys(const UserDefinition& wanted);
  Task<Result<void>> change_user(metastore::Command command, std::string description);

  // The steps for a topic. Each is done for all topics before the next begins.
  Task<Result<void>> create_unless_it_inherits(const TopicDefinition& wanted);
  Task<Result<void>> create_plain(const TopicDefinition& wanted);
  Task<Result<void>> match_schemas(const TopicDefinition& wanted);
  Task<Result<void>> match_settings(const TopicDefinition& wanted);
  Task<Result<void>> create_replica(const TopicDefinition& wanted);
  Task<Result<void>> match_dead_letters(const TopicDefinition& wanted);
  Task<Result<void>> match_parent(const TopicDefinition& wanted);
  Task<Result<void>> write_notes(const TopicDefinition& wanted);

  Result<metastore::TopicPatch> patch_of(const TopicDefinition& wanted) const;
  Result<metastore::TopicSpec> spec_of(const TopicDefinition& wanted) const;
  Task<Result<void>> alter(std::string name, metastore::TopicPatch patch, std::string description);

  Context& context_;
  const security::Caller caller_;
  LossGuard& guard_;
  metastore::Proposer* const rehearsal_;
  bool changes_only_paused_ = false;
  std::set<std::string> spelled_twice_;  // see names_spelled_twice()
  ImportReport report_;
};

}  // namespace narad::api
