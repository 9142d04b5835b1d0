#pragma once
// Restores a backup into a cluster through its HTTP API. It stores its progress before each change
// that depends on it, so an interrupted restore continues, and repeats at most one batch.
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "internal/operations/backup/restore_plan.h"
#include "internal/operations/backup/restore_progress.h"
#include "internal/operations/backup/server.h"

namespace narad::backup {

// Verifies the whole file, and counts the messages of each topic. It sends no request. `bytes` is
// the file's size. Errors: those of FileReader, and cancelled.
Result<Contents> read_contents(Context& context, const Input& input, std::uint64_t bytes);

struct RestoreReport {
  std::uint64_t messages = 0;           // including those of earlier attempts
  std::uint64_t possibly_repeated = 0;  // sent again after a request with an unknown outcome
  std::vector<std::string> notes;
};

class Restore {
 public:
  // Makes the progress durable.
  using Save = std::function<Result<void>(const RestoreProgress&)>;
  // The referenced objects must outlive this one. `contents` comes from `input`.
  Restore(Context& context, const Contents& contents, Input input, RestoreOptions options)
      : context_(context),
        contents_(contents),
        input_(std::move(input)),
        options_(std::move(options)) {}

  // Makes the plan, and checks all that can be checked. It changes nothing. Errors: those of
  // plan_restore() and of an import, and exists if `earlier` belongs to another restore.
  Task<Result<void>> prepare(std::optional<RestoreProgress> earlier);
  const Plan& plan() const { return plan_; }
  const RestoreProgress& progress() const { return progress_; }
  // REQUIRES: prepare() has succeeded. After an error, the saved progress continues the restore.
  Task<Result<RestoreReport>> run(Save save);

 private:
  struct Batch;

  Task<Result<void>> check_earlier(const Definitions& cluster);
  Task<Result<void>> check_plan_holds();
  Task<Result<void>> check_ordered_topics();
  // Returns the notes of the import.
  Task<Result<std::vector<std::string>>> import_definitions(bool dry_run);
  Task<Result<void>> identify_topic(std::size_t index);
  // Also waits for the WALs. Fails with exists if the topic is no longer the same.
  Task<Result<void>> confirm_topic(std::size_t index);
  Task<Result<void>> send_stage(const Save& save);
  void add_message(Batch& batch, const Record& record, const Restored& message) const;
  Task<Result<void>> check_repeats_are_dropped(const Batch& batch);
  Task<Result<void>> send_batch(Batch& batch);
  // Sends the lines in order, in as few requests as the cluster allows.
  Task<Result<void>> send_part(const std::string& topic, std::optional<PartitionId> partition,
                               std::string_view lines);
  Task<Result<void>> send_lines(const std::string& topic, std::optional<PartitionId> partition,
                                std::string_view lines);
  Task<Result<void>> resume_topic(std::string name);

  Context& context_;
  const Contents& contents_;
  const Input input_;
  const RestoreOptions options_;
  Plan plan_;
  RestoreProgress progress_;
  RestoreReport report_;
  Names wal_obstacles_;
  Names with_other_records_;  // ordered topics that have more than the restore has sent
  bool may_repeat_a_batch_ = false;
};

}  // namespace narad::backup
