#include "cmd/narad/messages/pub_lines.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <deque>

#include "cmd/narad/common/format.h"
#include "cmd/narad/common/interrupt.h"
#include "cmd/narad/messages/line_splitter.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"
#include "pkg/json/writer.h"

namespace narad::cli {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr std::size_t kBatchLinesMax = 1000;
constexpr std::size_t kBatchBytes = std::size_t{1} << 20;  // the line that crosses it is included
constexpr std::size_t kReadBytes = std::size_t{64} << 10;
constexpr int kInterruptCheckMillis = 100;
constexpr std::int64_t kBatchesPerSecond = 10;  // with --rate
constexpr Nanos kBusyPause = milliseconds(250);
constexpr int kBusyTriesMax = 120;
constexpr Nanos kProgressEveryOnTerminal = milliseconds(200);

// Returns the next bytes of `fd`, "" at its end, or nullopt if none arrive within `wait_ms`.
Result<std::optional<std::string>> read_some(int fd, int wait_ms) {
  pollfd request{fd, POLLIN, 0};
  const int ready = ::poll(&request, 1, wait_ms);
  if (ready == 0) return std::optional<std::string>();
  std::string bytes(kReadBytes, '\0');
  const ssize_t n = ready < 0 ? -1 : ::read(fd, bytes.data(), bytes.size());
  if (n < 0 && (errno == EINTR || errno == EAGAIN)) return std::optional<std::string>();
  if (n < 0) return Error::system(errno, "read the input");
  bytes.resize(static_cast<std::size_t>(n));
  return std::optional(std::move(bytes));
}

std::string range_text(std::uint64_t first, std::uint64_t last) {
  return first == last ? cat("line ", first) : cat("lines ", first, " to ", last);
}

class LineSender {
 public:
  LineSender(Session& s, client::ProduceOptions options, int fd)
      : s_(s), options_(std::move(options)), fd_(fd), rate_(s.args.integer("rate")) {
    if (rate_ > 0) {
      const auto share = static_cast<std::size_t>(rate_ / kBatchesPerSecond);
      batch_lines_max_ = std::clamp<std::size_t>(share, 1, kBatchLinesMax);
    }
    struct stat st{};
    if (::fstat(fd, &st) == 0 && S_ISREG(st.st_mode)) {
      input_bytes_ = static_cast<std::uint64_t>(st.st_size);
    }
  }

  Task<int> run() {
    const Result<void> sent = co_await send_all();
    if (progress_shown_) s_.terminal.err("\r\x1b[K");
    if (!sent) {
      complain(s_.terminal, sent.error().text());
      complain(s_.terminal, outcome());
      co_return 1;
    }
    const Nanos took = s_.env.clock.mono() - started_;
    const std::uint64_t empty = splitter_.empty_lines();
    print_accepted(s_, accepted_, "");
    s_.terminal.err(cat("accepted ", counted(accepted_, "message"), " in ", short_duration(took),
                        " (", rate_text(accepted_, took), " msg/s)",
                        empty == 0 ? "" : cat("; skipped ", counted(empty, "empty line")), "\n"));
    co_return 0;
  }

 private:
  Task<Result<void>> send_all() {
    for (;;) {
      // The lines before one that cannot be read are still sent.
      const Result<void> read = co_await fill_batch();
      // Ctrl-C also ends the writer of a pipe, perhaps in the middle of a line.
      if (interrupt_requested()) co_return Error(Errc::unavailable, "interrupted");
      if (read && batch_.empty()) co_return ok();
      if (const Nanos early = due_ - s_.env.clock.mono(); early > Nanos(0)) {
        co_await sleep_for(s_.env, early);
      }
      if (rate_ > 0) due_ = s_.env.clock.mono() + Nanos(seconds(batch_.size())) / rate_;
      NARAD_CO_TRY(co_await send_batch());
      if (!read) co_return read;
      show_progress();
    }
  }

  // Reads until the batch is full or the input ends. It waits for input only while the batch is
  // empty, so a slow writer does not hold back the lines that it has already written.
  Task<Result<void>> fill_batch() {
    std::size_t bytes = 0;
    while (batch_.size() < batch_lines_max_ && bytes < kBatchBytes && !interrupt_requested()) {
      NARAD_CO_TRY(std::optional<Line> line, splitter_.next());
      if (line) {
        bytes += shared_bytes_ + line->text.size();
        batch_.push_back(std::move(*line));
        continue;
      }
      if (splitter_.finished()) break;
      auto job = [fd = fd_, wait_ms = batch_.empty() ? kInterruptCheckMillis : 0] {
        return read_some(fd, wait_ms);
      };
      NARAD_CO_TRY(const auto chunk, co_await blocking(s_.env, "read lines", std::move(job)));
      if (!chunk) {
        if (batch_.empty()) continue;
        break;
      }
      if (chunk->empty()) splitter_.finish();
      splitter_.feed(*chunk);
      read_bytes_ += chunk->size();
    }
    co_return ok();
  }

  // Sends the whole batch. If the broker refuses a line, it sends the lines before that one and
  // fails, so that the accepted lines are always the start of the input.
  Task<Result<void>> send_batch() {
    Result<void> refusal = ok();
    for (int busy = 0; !batch_.empty();) {
      const std::size_t count = std::min(batch_.size(), batch_lines_max_);
      std::vector<client::BatchRecord> records;
      for (std::size_t i = 0; i < count; ++i) {
        records.push_back({options_.key,
                           batch_[i].text,
                           options_.headers,
                           options_.delay,
                           {},
                           options_.deliver_at});
      }
      const auto sent =
          co_await s_.client.send(s_.args.operand(0), std::move(records), {options_.partition});
      if (sent) {
        accepted_ += count;
        last_accepted_ = batch_[count - 1].number;
        batch_.erase(batch_.begin(), batch_.begin() + static_cast<std::ptrdiff_t>(count));
        continue;
      }
      const Error& error = sent.error();
      if (const auto record = client::refused_record(error); record && *record <= count) {
        // The text is "http 400: record N: ...", and the line replaces the record.
        const std::string& text = error.text();
        const std::size_t rest = std::min(text.find(':', text.find("record ")), text.size());
        refusal = error.with_text(
            cat("the broker refused line ", batch_[*record - 1].number, text.substr(rest)));
        batch_.resize(*record - 1);
      } else if (error.code() == Errc::too_large && count > 1) {
        batch_lines_max_ = count / 2;  // a proxy may allow less than the broker
      } else if (error.code() == Errc::busy && ++busy < kBusyTriesMax && !interrupt_requested()) {
        co_await sleep_for(s_.env, kBusyPause);
      } else {
        if (client::may_have_taken_effect(error)) last_in_doubt_ = batch_[count - 1].number;
        co_return error;
      }
    }
    co_return refusal;
  }

  void show_progress() {
    const bool in_place = s_.terminal.err_is_terminal();
    const Nanos now = s_.env.clock.mono();
    if (now - progress_at_ < (in_place ? kProgressEveryOnTerminal : kProgressEvery)) return;
    progress_at_ = now;
    progress_shown_ = in_place;
    std::string text = cat(counted(accepted_, "message"), " so far, up to line ", last_accepted_,
                           " (", rate_text(accepted_, now - started_), " msg/s)");
    if (input_bytes_ > 0) {
      text += cat(", ", std::min<std::uint64_t>(read_bytes_ * 100 / input_bytes_, 100), "% read");
    }
    s_.terminal.err(in_place ? cat('\r', text, "\x1b[K") : cat(text, '\n'));
  }

  // Says what became of every line after a failure.
  std::string outcome() const {
    std::string text = "no line was accepted";
    if (accepted_ > 0) {
      text =
          cat("accepted ", range_text(1, last_accepted_), " (", counted(accepted_, "message"), ')');
    }
    if (last_in_doubt_ > 0) {
      text += cat("; ", range_text(last_accepted_ + 1, last_in_doubt_), " may have been stored");
    }
    if (const std::uint64_t last = std::max(last_accepted_, last_in_doubt_); last > 0) {
      text += cat("; nothing after line ", last, " was stored");
    }
    if (accepted_ == 0) return text;
    return cat(text, ". To continue, pass the input through tail -n +", last_accepted_ + 1);
  }

  Session& s_;
  const client::ProduceOptions options_;
  // What every message has besides its line.
  const std::size_t shared_bytes_ =
      options_.key.size() + client::encode_headers(options_.headers).size();
  const int fd_;
  const std::int64_t rate_;
  const Nanos started_ = s_.env.clock.mono();
  std::size_t batch_lines_max_ = kBatchLinesMax;
  LineSplitter splitter_{client::kMessageBytesMax};
  std::deque<Line> batch_;
  std::uint64_t input_bytes_ = 0;  // 0 unless the input is a regular file
  std::uint64_t read_bytes_ = 0;
  std::uint64_t accepted_ = 0;       // messages
  std::uint64_t last_accepted_ = 0;  // line number
  std::uint64_t last_in_doubt_ = 0;  // line number
  Nanos due_ = started_;             // when --rate allows the next batch
  Nanos progress_at_ = started_;
  bool progress_shown_ = false;  // a progress line without a newline is on the terminal
};

}  // namespace

Task<Result<int>> pub_lines(Session& s, client::ProduceOptions options) {
  if (s.args.given("count")) {
    co_return Error(Errc::invalid_argument, "--count and --lines cannot be combined");
  }
  std::string path = s.args.text("file");
  if (s.args.operand_count() > 1) {
    if (!path.empty()) co_return Error(Errc::invalid_argument, "name the file only once");
    path = s.args.operand(1);
  }
  const bool from_file = !path.empty() && path != "-";
  const int fd = from_file ? ::open(path.c_str(), O_RDONLY | O_CLOEXEC) : STDIN_FILENO;
  if (fd < 0) co_return Error::system(errno, cat("read ", path));
  // A batch that is in flight is completed, so that its outcome is known.
  defer_interrupts(1);
  LineSender sender(s, std::move(options), fd);
  const int status = co_await sender.run();
  if (from_file) ::close(fd);
  co_return status;
}

void print_accepted(Session& s, std::uint64_t messages, std::string_view id, bool duplicate) {
  if (s.args.text("output") != "json") return;
  json::Writer w;
  w.begin_object().member("accepted", messages);
  if (!id.empty()) w.member("id", id);
  if (duplicate) w.member("duplicate", true);
  s.terminal.out(w.end_object().take() + '\n');
}

}  // namespace narad::cli
