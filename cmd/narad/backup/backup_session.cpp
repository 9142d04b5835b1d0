#include "cmd/narad/backup/backup_session.h"

#include <algorithm>
#include <utility>

#include "cmd/narad/common/fallback.h"
#include "cmd/narad/common/format.h"
#include "cmd/narad/common/interrupt.h"
#include "cmd/narad/common/operator.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"

namespace narad::cli {
namespace {

constexpr Nanos kBackupLineInterval = std::chrono::milliseconds(200);
constexpr std::size_t kBackupTextsShown = 20;

}  // namespace

BackupSession::BackupSession(Session& session)
    : session_(session),
      connection_(session.login),
      has_chosen_(session.env),
      context_{session.env, std::bind_front(&BackupSession::send, this),
               session.args.duration("retry-for"), interrupt_requested} {
  defer_interrupts(kInterrupted);
  context_.notify = [this](std::string_view text) {
    clear_line();
    complain(session_.terminal, text);
  };
  if (session.terminal.err_is_terminal())
    context_.show = [this](const backup::Progress& progress) { show(progress); };
}

Task<Result<std::string>> BackupSession::send(backup::Request request) {
  // The failed node would hold this request for another timeout.
  while (is_choosing_) co_await has_chosen_.wait();
  const std::shared_ptr<ServerClient> node = other_node_;
  Client& client = node ? node->client() : session_.client;
  auto answer = co_await client.call(request.method, std::move(request.target),
                                     std::move(request.body), std::move(request.content_type));
  if (answer) co_return std::move(answer.value().body);
  if (backup::is_temporary(answer.error()) && node == other_node_ && !is_choosing_)
    co_await choose_node_again();
  co_return answer.error();
}

Task<void> BackupSession::choose_node_again() {
  is_choosing_ = true;
  clear_line();
  Connection chosen = connection_;
  co_await fall_back_if_down(session_.env, session_.args, session_.terminal, chosen,
                             ReadyFor::producing);
  is_choosing_ = false;
  has_chosen_.notify_all();
  if (chosen.server == connection_.server) co_return;
  auto opened =
      ServerClient::open(session_.env, chosen, client_options_of(session_.args, kBackupSession));
  if (!opened) co_return;
  connection_ = std::move(chosen);
  other_node_ = std::move(opened).value();
}

void BackupSession::clear_line() {
  if (std::exchange(has_line_, false)) session_.terminal.err("\r\033[K");
}

void BackupSession::show(const backup::Progress& progress) {
  const Nanos now = session_.env.clock.mono();
  if (std::exchange(step_, progress.step) == progress.step && now - shown_at_ < kBackupLineInterval)
    return;
  shown_at_ = now;
  has_line_ = true;
  const std::string amount =
      progress.unit == "bytes"
          ? cat(short_bytes(progress.done), " of ", short_bytes(progress.total))
          : cat(with_commas(progress.done), " of ", with_commas(progress.total), ' ',
                progress.unit);
  const std::uint64_t percent =
      100 * progress.done / std::max({progress.total, progress.done, 1UL});
  session_.terminal.err(cat("\r\033[K", progress.step, ": ", amount, " (", percent, "%)"));
}

backup::Input input_of(File& file) {
  return [&file](std::span<std::byte> buffer, std::uint64_t at) { return file.pread(buffer, at); };
}

int report_backup_error(Session& s, const Error& error) {
  if (error.code() != Errc::cancelled) return report(s.terminal, error, ExitCodeStyle::operators);
  complain(s.terminal, error.text());
  return kInterrupted;
}

void print_some(Session& s, std::string_view prefix, const std::vector<std::string>& texts) {
  for (std::size_t i = 0; i < std::min(texts.size(), kBackupTextsShown); ++i)
    complain(s.terminal, cat(prefix, texts[i]));
  if (texts.size() > kBackupTextsShown)
    complain(s.terminal, cat(prefix, "and ", texts.size() - kBackupTextsShown, " more"));
}

}  // namespace narad::cli
