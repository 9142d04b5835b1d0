#pragma once
// Restores a backup into a cluster through its HTTP API. It stores its progress before each change
// that depends on it, so an interrupted restore continues, and repeats at most one batch.
#include <cstddef>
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
  struct Part;

  Task<Result<void>> check_earlier(const Definitions& cluster);
  Task<Result<void>> check_plan_holds();
  Task<Result<void>> check_ordered_topics();
  // Adds the notes of the import to the progress.
  Task<Result<void>> import_definitions(bool dry_run);
  Task<Result<void>> identify_topic(std::size_t index);
  // Also waits for the WALs. Fails with exists if the topic is no longer the same.
  Task<Result<void>> confirm_topic(std::size_t index);
  Task<Result<void>> send_stage(const Save& save);
  void add_message(Batch& batch, const Record& record, const Restored& message) const;
  // REQUIRES: the plan has messages for the topic.
  std::optional<std::uint64_t>& records_in(const std::string& topic);
  Task<Result<void>> send_batch(Batch& batch);
  Task<Result<void>> check_before_sending(Part& part);
  // Waits until the partitions have all that was sent to a topic without a window.
  Task<Result<void>> wait_until_committed(const std::string& topic);
  // `remembered_ms` is how long the topic's window is trusted to drop a repeat.
  bool may_be_stored_twice(const Part& part, std::int64_t remembered_ms) const;
  // Precedes each attempt to send to a topic with a window. Fails with exists if an ordered topic
  // could get messages twice.
  Task<Result<void>> check_repeat(Part& part, std::int64_t remembered_ms);
  // Sends as many lines as one request may have, or else lowers that limit.
  Task<Result<void>> send_first_lines(Part& part);
  // Sends the first `bytes` of the part, and removes them from it.
  Task<Result<void>> send_lines(Part& part, std::size_t bytes);
  Task<Result<void>> resume_topic(std::string name);

  Context& context_;
  const Contents& contents_;
  const Input input_;
  const RestoreOptions options_;
  Plan plan_;
  RestoreProgress progress_;
  RestoreReport report_;
  Names wal_obstacles_;
  Names with_other_records_;  // topics that have more than the restore has sent
  bool may_repeat_a_batch_ = false;
  std::size_t request_bytes_max_ = SIZE_MAX;  // the cluster's limit may be below a batch's size
};

}  // namespace narad::backup
