#include "internal/storage/delivery/journal/lease_journal.h"

#include <algorithm>
#include <utility>

#include "internal/core/model/disks/disk_space.h"

namespace narad::delivery {
namespace {

// The file is rewritten once its later entries are larger than the first, and than this.
constexpr std::size_t kLeaseEntryBytesMin = 256U << 10U;
constexpr Nanos kLeaseGuardDelay = std::chrono::seconds(1);
constexpr Nanos kLeaseWriteRetry = std::chrono::seconds(1);
constexpr Nanos kSlowLeaseWrite = std::chrono::milliseconds(200);

}  // namespace

Task<void> remove_padding(Env& env, std::shared_ptr<LeaseFile> file) {
  if (!file || !file->is_padded()) co_return;
  auto job = [file = std::move(file)] {
    file->remove_padding();
    return ok();
  };
  (void)co_await blocking(env, "trim leases", std::move(job));
}

LeaseJournal::LeaseJournal(Env& env, Options options)
    : env_(env),
      options_(std::move(options)),
      file_(std::make_shared<LeaseFile>(env.fs, options_.directory, options_.identity,
                                        options_.padding)),
      version_(options_.stored),
      epoch_(version_.epoch),
      last_begun_(version_.sequence),
      confirmed_(version_.sequence),
      begun_(!options_.replicated),
      accepting_(!options_.replicated),
      work_(env),
      progress_(env),
      tasks_(env) {
  tasks_.spawn("delivery: save leases", run());
}

Task<void> LeaseJournal::close() {
  closing_ = true;
  work_.notify_all();
  while (!ended_) co_await progress_.wait();
  if (!refusal_) {
    refuse(Error(Errc::unavailable,
                 cat(to_string(options_.partition), " is closing on this node; try again")));
  }
  co_await tasks_.stop();
}

LeaseEntry& LeaseJournal::entry() {
  if (!std::exchange(dirty_, true)) work_.notify_all();
  return entry_;
}

void LeaseJournal::rewrite() {
  must_rewrite_ = true;
  entry();
}

void LeaseJournal::replace_damaged() {
  keeps_copy_ = true;
  rewrite();
}

Bytes LeaseJournal::snapshot() const {
  if (!is_in_use()) return {};
  return encode_leases(options_.identity, {epoch_, std::max<std::uint64_t>(last_begun_, 1)},
                       options_.describe());
}

// ---- waiting -----------------------------------------------------------------------------------

Error LeaseJournal::late() const {
  return Error(Errc::unavailable, cat("the leases of ", to_string(options_.partition),
                                      options_.replicated ? " have not reached its in-sync replicas"
                                                          : " have not reached the disk",
                                      " in time"));
}

Task<Result<void>> LeaseJournal::ready(Deadline deadline) {
  for (;; (void)co_await progress_.wait_for(deadline.left(env_))) {
    if (const std::optional<Error> why = obstacle()) co_return *why;
    if (begun_ && accepting_) co_return ok();
    if (deadline.passed(env_)) co_return late();
  }
}

Task<Result<void>> LeaseJournal::commit(Deadline deadline) {
  const std::uint64_t wanted = last_begun_ + (dirty_ ? 1 : 0);
  while (committed() < wanted) {
    if (const std::optional<Error> why = obstacle()) co_return *why;
    if (deadline.passed(env_)) co_return late();
    (void)co_await progress_.wait_for(deadline.left(env_));
  }
  co_return ok();
}

// ---- writing -----------------------------------------------------------------------------------

// This task is never cancelled while a job runs: close() asks it to end, and waits.
Task<void> LeaseJournal::run() {
  for (bool last = false; !last;) {
    while (!closing_ && !has_work()) {
      if (!file_->is_padded()) {
        co_await work_.wait();
      } else if (!co_await work_.wait_for(kPaddingKept)) {
        co_await trim();
      }
    }
    if (failure_ && !closing_) (void)co_await work_.wait_for(kLeaseWriteRetry);
    if (observer_ != nullptr && !closing_) co_await observer_->turn_to_write();
    last = closing_;
    if (has_work()) co_await write();
    options_.on_readiness();
    // Damage in the last entry looks like a torn write, and no follower could show otherwise.
    const bool needs_guard = options_.ordered && !options_.replicated && ends_.size() > 1 &&
                             ends_.back() - ends_[ends_.size() - 2] > kJournalEntryHeaderBytes;
    if (needs_guard && !dirty_ && !closing_ && !co_await work_.wait_for(kLeaseGuardDelay)) entry();
  }
  co_await remove_padding(env_, file_);
  ended_ = true;
  progress_.notify_all();
}

void LeaseJournal::end_entry() {
  const bool whole = std::exchange(must_rewrite_, false) ||
                     bytes_.size() - ends_.front() > std::max(ends_.front(), kLeaseEntryBytesMin);
  const LeaseVersion version{epoch_, last_begun_ + 1};
  if (whole) {
    bytes_ = to_text(encode_leases(options_.identity, version, options_.describe()));
    ends_.clear();
  }
  const Bytes operations = entry_.take({options_.identity, version.sequence});
  if (!whole) bytes_ += as_chars(operations);
  ends_.push_back(bytes_.size());
  unsynced_ = version;
  last_begun_ = version.sequence;
  dirty_ = false;
}

// An ordered partition confirms nothing before its entry is committed, so it has nothing to lose.
bool LeaseJournal::offer_without_write() {
  if (options_.ordered || !dirty_ || !begun_ || failure_ || !writing_since_ ||
      env_.clock.mono() - *writing_since_ < kSlowLeaseWrite)
    return false;
  end_entry();
  return true;
}

Task<void> LeaseJournal::trim() {
  writing_since_ = env_.clock.mono();
  if (observer_ != nullptr) observer_->leases_writing();
  co_await remove_padding(env_, file_);
  writing_since_.reset();
}

Task<void> LeaseJournal::write() {
  if (dirty_) end_entry();
  const auto update = std::make_shared<const LeaseUpdate>(since(version_.sequence));
  writing_since_ = env_.clock.mono();
  if (observer_ != nullptr) observer_->leases_writing();
  auto job = [file = file_, update, keeps = keeps_copy_]() -> Result<void> {
    NARAD_TRY(keeps ? file->keep_copy() : ok());
    return file->write(*update);
  };
  const Result<void> written = co_await blocking(env_, "save leases", std::move(job));
  writing_since_.reset();
  progress_.notify_all();
  if (!written) co_return note_failure(written.error());

  if (std::exchange(failure_, std::nullopt)) {
    NARAD_LOG_INFO(env_.log, "leases are stored again",
                   {"partition", to_string(options_.partition)});
  }
  version_ = update->version;
  has_written_ = true;
  if (unsynced_ == version_) unsynced_.reset();
  if (observer_ != nullptr) observer_->leases_written();
}

void LeaseJournal::note_failure(const Error& why) {
  const std::string name = to_string(options_.partition);
  if (!failure_ && !options_.ordered) {
    // Operator: Deleting and rescheduling single messages fail meanwhile. Check the disk.
    NARAD_LOG_WARN(env_.log,
                   "leases cannot be stored; a restart would deliver their messages again",
                   {"partition", name}, {"error", why});
  } else if (!failure_) {
    // Operator: The node retries every second, until it logs `leases are stored again`. Check the
    // disk.
    NARAD_LOG_ERROR(env_.log, "leases cannot be stored; the ordered partition delivers nothing",
                    {"partition", name}, {"error", why});
  }
  failure_ =
      Error(Errc::unavailable, cat("the leases of ", name, " cannot be stored: ", why.text()));
  rewrite();
  if (observer_ != nullptr && options_.ordered) observer_->leases_failed(*failure_);
}

// ---- with replicas -----------------------------------------------------------------------------

void LeaseJournal::accept() {
  if (closing_) return;
  refusal_.reset();
  accepting_ = true;
  options_.on_readiness();
  progress_.notify_all();
}

void LeaseJournal::hold() {
  if (closing_) return;
  refusal_.reset();
  accepting_ = false;
  options_.on_readiness();
}

void LeaseJournal::refuse(const Error& why) {
  refusal_ = why;
  accepting_ = false;
  options_.on_readiness();
  progress_.notify_all();
}

void LeaseJournal::begin_epoch(LeaseVersion version) {
  epoch_ = version.epoch;
  last_begun_ = std::max(last_begun_, version.sequence);
  begun_ = must_rewrite_ = true;
  if (is_in_use()) rewrite();
  options_.on_readiness();
  work_.notify_all();
  progress_.notify_all();
}

std::uint64_t LeaseJournal::written_in(std::uint64_t epoch) const {
  return has_written_ && version_.epoch == epoch ? version_.sequence : 0;
}

std::optional<std::uint64_t> LeaseJournal::unsynced_in(std::uint64_t epoch) const {
  return unsynced_ && unsynced_->epoch == epoch ? std::optional(unsynced_->sequence) : std::nullopt;
}

LeaseUpdate LeaseJournal::since(std::uint64_t sequence) const {
  const LeaseVersion sent = unsynced_.value_or(version_);
  const std::uint64_t lacking = sent.sequence - sequence;
  if (lacking >= ends_.size()) return {sent, 0, bytes_};
  return {sent, sequence, bytes_.substr(ends_[ends_.size() - lacking - 1])};
}

bool LeaseJournal::confirm(std::uint64_t sequence) {
  if (sequence <= confirmed_) return false;
  confirmed_ = sequence;
  progress_.notify_all();
  return true;
}

}  // namespace narad::delivery
