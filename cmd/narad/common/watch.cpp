#include "cmd/narad/common/watch.h"

#include "pkg/async/timeout.h"
#include "pkg/base/doubling.h"
#include "pkg/base/text.h"
#include "pkg/json/text.h"

namespace narad::cli {
namespace {

using std::chrono::seconds;

constexpr Nanos kWatchEvery = seconds(1);
constexpr Nanos kWatchPauseMax = seconds(10);
constexpr std::size_t kRecentKept = 20;

class Watch {
 public:
  Watch(Session& s, Watched& what)
      : s_(s),
        what_(what),
        json_(s.args.text("output") == "json"),
        screen_(!json_ && s.terminal.out_is_terminal() && environment("TERM") != "dumb") {}

  // Runs until standard output is closed (ok), or until an error that retrying cannot fix.
  Task<Result<void>> run() {
    Doubling<Nanos> pause{.first = kWatchEvery, .max = kWatchPauseMax};
    for (bool first = true; !s_.terminal.check_out_closed(); first = false) {
      auto answer = co_await s_.client.call(client::kOk, http::Method::get, what_.target());
      if (!answer && (first || !is_retryable(answer.error()))) co_return answer.error();
      if (!answer) {
        print_event(cat(answer.error().text(), "; trying again"));
      } else {
        pause.reset();
        NARAD_CO_TRY(co_await show(std::move(answer.value().body)));
      }
      co_await sleep_for(s_.env, pause.next());
    }
    co_return ok();
  }

 private:
  Task<Result<void>> show(std::string body) {
    if (json_) {
      show_json(body);
      co_return ok();
    }
    NARAD_CO_TRY(const Watched::Update update, co_await what_.take(std::move(body)));
    for (const std::string& line : update.changes) {
      if (!screen_) print_event(line);
    }
    for (const std::string& line : update.ends) print_event(line);
    if (screen_) draw();
    co_return ok();
  }

  void show_json(const std::string& body) {
    if (body == last_body_) return;
    last_body_ = body;
    s_.terminal.out(cat(json::compact(body).value_or(body), "\n"));
  }

  void print_event(std::string_view line) {
    const std::string text = cat(format_rfc3339(s_.env.clock.wall_millis()), "  ", line);
    recent_.push_back(text);
    if (recent_.size() > kRecentKept) recent_.erase(recent_.begin());
    if (json_) complain(s_.terminal, line);
    if (!json_ && !screen_) print_out(s_.terminal, text + "\n");
    if (screen_) draw();
  }

  // Overwrites the previous frame from the top left corner, which avoids flicker.
  void draw() {
    std::string frame = drawn_ ? "\x1b[H" : "\x1b[2J\x1b[H";
    drawn_ = true;
    for (const std::string& line : what_.screen(recent_, s_.terminal.out_size())) {
      frame += cat(line, "\x1b[K\n");
    }
    s_.terminal.out(frame + "\x1b[J");
  }

  Session& s_;
  Watched& what_;
  const bool json_;
  const bool screen_;
  bool drawn_ = false;
  std::vector<std::string> recent_;
  std::string last_body_;
};

}  // namespace

Task<Result<int>> watch(Session& s, Watched& what) {
  Watch watch(s, what);
  auto watching = watch.run();
  auto interrupted = interruption(s);
  const auto ended = co_await result_before(std::move(watching), std::move(interrupted));
  if (!ended) {
    s.terminal.err(cat("narad: ", what.interrupt_message(), "\n"));
    co_return kInterrupted;
  }
  if (!*ended) co_return ended->error();
  co_return 0;
}

}  // namespace narad::cli
