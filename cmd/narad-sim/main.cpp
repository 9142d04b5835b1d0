// narad-sim runs whole nodes in the simulator. docs/internals/simulation.md describes a run, and
// internal/testing/simtest/scenarios.md the scenarios.
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <functional>
#include <iterator>
#include <optional>
#include <sstream>
#include <string>
#include <thread>
#include <vector>

#include "cmd/flags/flags.h"
#include "internal/testing/simtest/world/world.h"
#include "pkg/base/text.h"

namespace {

using namespace narad;
using Clock = std::chrono::steady_clock;

struct Arguments {
  std::optional<std::uint64_t> seed;
  std::uint64_t seeds = 0;
  std::uint64_t from = 1;
  std::string plan_file;
  std::string seed_list;
  std::uint64_t seconds = 0;
  std::string mark;  // seeds that reach it are printed
  std::optional<std::uint64_t> every;
  std::uint64_t start = 0;
  std::optional<simtest::WalkFault> fault;
  bool trace = false, echo = false, list_defects = false, keeps_going = false;
  std::string scenario = "single-node";
  simtest::Defect defect = simtest::Defect::none;
};

constexpr const char* kDescription = R"(Runs whole nodes in the simulator.
The exit status is 0 if every check passed, 1 if a guarantee was violated or a run was not
reproducible, 2 for a usage error, and 4 if a required mark was never reached.)";

[[noreturn]] void usage(const std::string& why) {
  std::fprintf(stderr, "narad-sim: %s; see --help\n", why.c_str());
  std::exit(2);
}

Arguments parse(int argc, char** argv) {
  std::vector<std::string> scenarios, faults;
  for (const auto& scenario : simtest::scenarios()) scenarios.emplace_back(scenario.name);
  for (int i = 0; i <= static_cast<int>(simtest::WalkFault::abort); ++i) {
    faults.emplace_back(simtest::to_string(static_cast<simtest::WalkFault>(i)));
  }
  Arguments a;
  std::string fault, defect;
  Flags flags("narad-sim", kDescription);
  flags.choice("--scenario", a.scenario, "what to simulate; by default, a single node", scenarios);
  flags.number("--seed", a.seed, "run one seed, and print its plan and its results");
  flags.text("--plan", a.plan_file, "the same for the plan in this file");
  flags.flag("--trace", a.trace, "with one of those two, print the last steps");
  flags.flag("--log", a.echo, "with one of those two, print the logs of the nodes");
  flags.number("--seeds", a.seeds, "run this many seeds; shrink and print the first failure");
  flags.number("--seconds", a.seconds, "run seeds on all processors for this long");
  flags.flag("--keep-going", a.keeps_going,
             "with --seconds, print each failure without shrinking it");
  flags.number("--from", a.from, "the first seed of --seeds and --seconds", 0, UINT64_MAX);
  flags.text("--seed-list", a.seed_list, "run the seeds in this file, which must reach every mark");
  flags.text("--mark", a.mark, "print the seeds that reach this coverage mark");
  flags.number("--every", a.every, "walk: a fault at each important step, and at every K-th other");
  flags.number("--start", a.start, "walk: the first of those other steps", 0);
  flags.choice("--fault", fault, "walk: only this fault", faults);
  flags.text("--defect", defect, "plant the bug of this name");
  flags.flag("--defects", a.list_defects, "list the bugs that can be planted in the scenario");
  if (const auto status = flags.parse(argc, argv)) std::exit(*status);
  if (!fault.empty())
    a.fault = static_cast<simtest::WalkFault>(std::ranges::find(faults, fault) - faults.begin());
  for (const auto& info : simtest::all_defects()) {
    if (info.name == defect) a.defect = info.defect;
  }
  if (!defect.empty() && a.defect == simtest::Defect::none)
    usage(cat("no defect is called \"", defect, "\" (--defects lists them)"));
  return a;
}

int list_defects(const Arguments& a) {
  const bool has_own_checks = std::ranges::any_of(simtest::all_defects(), [&](const auto& info) {
    return !info.violation.empty() && info.scenario == a.scenario;
  });
  for (const auto& info : simtest::all_defects()) {
    if (a.scenario == simtest::kMovesScenario && !info.of_moves) continue;
    if (has_own_checks && (info.violation.empty() || info.scenario != a.scenario)) continue;
    std::printf("%s\n", std::string(info.name).c_str());
  }
  return 0;
}

std::string read_text(const std::string& path) {
  std::ifstream in(path);
  if (!in) usage("cannot read " + path);
  return std::string(std::istreambuf_iterator<char>(in), {});
}

sim::RunOptions options_of(const Arguments& a) {
  sim::RunOptions options;
  options.first_seed = a.from;
  options.failures_max = 1;
  options.double_events_min = 10'000;
  options.print = [](const std::string& line) {
    std::printf("%s\n", line.c_str());
    (void)std::fflush(stdout);  // shrinking may take minutes
  };
  if (a.keeps_going) {
    options.shrink_first = false;
    options.trace_lines = 0;
  }
  return options;
}

// How plans are drawn from seeds.
std::function<sim::Plan(std::uint64_t)> plans_of(const Arguments& a) {
  return simtest::find_scenario(a.scenario)->plan_of;
}

sim::Scenario scenario_of(const Arguments& a) {
  return [defect = a.defect](const sim::Plan& plan, const sim::RunRequest& request) {
    return simtest::run(plan, request, defect).outcome;
  };
}

int run_many(const Arguments& a) {
  sim::RunOptions options = options_of(a);
  options.seeds = a.seeds;
  const sim::Report report = sim::run_seeds(plans_of(a), scenario_of(a), options);
  std::printf("%s", report.text().c_str());
  return report.failures.empty() ? 0 : 1;
}

int run_single(const Arguments& a) {
  sim::Plan plan;
  if (a.plan_file.empty()) {
    plan = plans_of(a)(*a.seed);
  } else {
    auto parsed = sim::parse_plan(read_text(a.plan_file));
    if (!parsed) usage(parsed.error().text());
    plan = std::move(parsed.value());
  }
  sim::RunRequest request;
  request.trace_lines = a.trace ? 20000 : 0;
  const simtest::RunResult r = simtest::run(plan, request, a.defect, a.echo);
  for (const std::string& line : r.outcome.trace_lines) std::printf("  %s\n", line.c_str());
  std::printf("%s%s\n", sim::plan_text(plan).c_str(), r.options.c_str());
  const auto& c = r.counts;
  std::printf("%s\n",
              cat("sent ", c.sent, ", accepted ", c.accepted, ", refused ", c.refused, ", unknown ",
                  c.unknown, ", delivered ", c.delivered, " (again ", c.redelivered, "), acked ",
                  c.acked, ", topics deleted ", c.topics_deleted, ", events ", r.outcome.events,
                  ", trace hash ", r.outcome.trace)
                  .c_str());
  if (r.outcome.violation.empty()) return 0;
  std::printf("BROKEN: %s\n", r.outcome.violation.c_str());
  return 1;
}

// Lines of "SCENARIO SEED FIRST-LAST ...". Lines of other scenarios, and so comments, are skipped.
std::vector<std::uint64_t> read_seed_list(const std::string& path, const std::string& scenario) {
  std::vector<std::uint64_t> seeds;
  std::istringstream lines(read_text(path));
  for (std::string line; std::getline(lines, line);) {
    std::istringstream words(line);
    std::string word;
    if (!(words >> word) || word != scenario) continue;
    while (words >> word) {
      const std::size_t dash = word.find('-');
      const auto first = parse_number<std::uint64_t>(word.substr(0, dash));
      const auto last =
          dash == word.npos ? first : parse_number<std::uint64_t>(word.substr(dash + 1));
      if (!first || !last || *last < *first) {
        usage(cat(path, ": \"", word, "\" is neither a seed nor a range such as 1-100"));
      }
      for (std::uint64_t i = 0; i <= *last - *first; ++i) seeds.push_back(*first + i);
    }
  }
  if (seeds.empty()) usage(cat(path, " lists no seeds for ", scenario));
  return seeds;
}

// What a worker process tells its parent, a line a number.
std::string summary(const sim::Report& report) {
  std::string text = cat("seeds ", report.seeds, "\ndoubles ", report.doubles, "\nevents ",
                         report.events, "\nfailures ", report.failed(), "\n");
  for (const auto& [mark, n] : report.reach.all()) text += cat("mark ", n, " ", mark, "\n");
  return text;
}

void add_summary(sim::Report& total, const std::string& text) {
  std::size_t at = 0;
  while (at < text.size()) {
    const std::size_t end = std::min(text.find('\n', at), text.size());
    const std::string line = text.substr(at, end - at);
    at = end + 1;
    const std::size_t space = line.find(' ');
    if (space == std::string::npos) continue;
    const std::string word = line.substr(0, space), rest = line.substr(space + 1);
    const std::uint64_t n = std::strtoull(rest.c_str(), nullptr, 10);
    if (word == "seeds") total.seeds += n;
    if (word == "doubles") total.doubles += n;
    if (word == "events") total.events += n;
    if (word == "failures") total.failed_elsewhere += n;
    if (word == "mark") total.reach.hit(rest.substr(rest.find(' ') + 1), n);
  }
}

// Runs `work` in one process per processor. It answers what its parent is told in `summaries` and
// its exit status; the worst of these is answered.
struct Work {
  std::string summary;
  int status = 0;
};
int in_workers(unsigned workers, const std::function<Work(unsigned)>& work,
               std::vector<std::string>& summaries) {
  std::vector<std::pair<pid_t, int>> children;
  for (unsigned w = 0; w < workers; ++w) {
    int pipes[2];
    if (::pipe(pipes) != 0) return 2;
    std::fflush(stdout);
    const pid_t child = ::fork();
    if (child == 0) {
      ::close(pipes[0]);
      const Work done = work(w);
      std::fflush(stdout);
      FILE* out = ::fdopen(pipes[1], "w");
      std::fputs(done.summary.c_str(), out);
      std::fclose(out);
      ::_exit(done.status);
    }
    ::close(pipes[1]);
    children.emplace_back(child, pipes[0]);
  }
  int worst = 0;
  for (auto [child, fd] : children) {
    std::string text;
    char buffer[4096];
    for (ssize_t n = 0; (n = ::read(fd, buffer, sizeof buffer)) > 0;) {
      text.append(buffer, static_cast<std::size_t>(n));
    }
    ::close(fd);
    int status = 0;
    ::waitpid(child, &status, 0);
    worst = std::max(worst, WIFEXITED(status) ? WEXITSTATUS(status) : 1);
    if (!WIFEXITED(status)) {
      std::printf("a worker was killed by signal %d; its earlier seeds are not counted\n",
                  WTERMSIG(status));
      sim::Report crash;
      crash.failed_elsewhere = 1;
      text = summary(crash);
    }
    summaries.push_back(std::move(text));
  }
  return worst;
}

// The parent cannot tell which seed a worker was running when it crashed.
void name_seed_on_crash(std::uint64_t seed) {
  static std::string line;
  line = cat("seed ", seed, ": the simulator has crashed\n");
  for (const int fatal : {SIGABRT, SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP}) {
    (void)std::signal(fatal, [](int number) {
      (void)!::write(STDOUT_FILENO, line.data(), line.size());
      (void)std::signal(number, SIG_DFL);
      (void)std::raise(number);
    });
  }
}

unsigned processors() { return std::max(1u, std::thread::hardware_concurrency()); }

// Runs seed_at(0), seed_at(1), ... up to the first that is empty, shared among one process for
// each processor. A process stops at its first failure, unless it is to keep going. Answers the
// worst exit status.
int run_shared(const Arguments& a,
               const std::function<std::optional<std::uint64_t>(std::uint64_t)>& seed_at,
               sim::Report& total) {
  const unsigned workers = processors();
  const auto work = [&](unsigned w) {
    sim::Report sum;
    sim::RunOptions options = options_of(a);
    options.seeds = 1;
    int status = 0;
    for (std::uint64_t i = w; const auto seed = seed_at(i); i += workers) {
      options.first_seed = *seed;
      name_seed_on_crash(*seed);
      const sim::Report report = sim::run_seeds(plans_of(a), scenario_of(a), options);
      add_summary(sum, summary(report));
      if (!report.failures.empty()) {
        status = 1;
        if (a.keeps_going) continue;
        std::printf("%s", report.text().c_str());
        break;
      }
      if (report.reach.count(a.mark) > 0) {
        std::printf("%s\n", cat("seed ", *seed, " reaches: ", a.mark).c_str());
      }
    }
    return Work{summary(sum), status};
  };
  std::vector<std::string> summaries;
  const int worst = in_workers(workers, work, summaries);
  for (const std::string& text : summaries) add_summary(total, text);
  return worst;
}

// The outcome depends neither on the speed of the machine nor on its number of processors.
int run_listed(const Arguments& a) {
  const std::vector<std::uint64_t> seeds = read_seed_list(a.seed_list, a.scenario);
  const auto seed_at = [&](std::uint64_t i) {
    return i < seeds.size() ? std::optional(seeds[i]) : std::nullopt;
  };
  sim::Report total;
  const int worst = run_shared(a, seed_at, total);
  if (worst == 0) total.never_reached = total.reach.missing(simtest::required_marks(a.scenario));
  std::printf("%s", total.text().c_str());
  if (total.never_reached.empty()) return worst;
  std::printf("find a seed with --seconds N --mark NAME, and add it to %s\n", a.seed_list.c_str());
  return 4;
}

int run_for_a_time(const Arguments& a) {
  const auto until = Clock::now() + std::chrono::seconds(a.seconds);
  const auto seed_at = [&](std::uint64_t i) {
    return Clock::now() < until ? std::optional(a.from + i) : std::nullopt;
  };
  std::printf("%s\n", cat(a.scenario, ": seeds from ", a.from, " on").c_str());
  sim::Report total;
  const int worst = run_shared(a, seed_at, total);
  std::printf("%s", total.text().c_str());
  if (a.scenario != simtest::kSwarmScenario) return worst;
  for (const std::string& pair : simtest::swarm_unmet_pairs(total.reach))
    std::printf("never met: %s\n", pair.c_str());
  return worst;
}

// Every so many steps of one move, each in a run of its own.
int run_walk(const Arguments& a) {
  const std::uint64_t seed = a.seed.value_or(1);
  const simtest::RunResult counted = simtest::run(simtest::walk_plan(seed));
  const simtest::WalkSteps& steps = counted.walk;
  if (!counted.outcome.violation.empty() || !steps.whole) {
    std::printf("the walk of seed %s does not end: %s\n", cat(seed).c_str(),
                counted.outcome.violation.c_str());
    return 1;
  }
  auto points = simtest::walk_points(steps, *a.every, a.start);
  if (a.fault) {
    std::erase_if(points, [&](const auto& p) { return p.fault != *a.fault; });
  }
  std::printf("seed %s: %zu messages, %zu + %zu + %zu disk calls, leader %s: %zu points\n",
              cat(seed).c_str(), steps.messages.size(), steps.calls[0].size(),
              steps.calls[1].size(), steps.calls[2].size(),
              steps.leader_apart ? "apart" : "takes part", points.size());
  constexpr std::uint64_t kFailuresMax = 5;
  const unsigned workers = processors();
  const auto work = [&](unsigned w) {
    sim::Report report;
    std::uint64_t failures = 0;
    for (std::size_t i = w; i < points.size() && failures < kFailuresMax; i += workers) {
      const sim::Plan plan = simtest::walk_plan(seed, points[i]);
      const sim::Outcome outcome = simtest::run(plan, {}, a.defect).outcome;
      ++report.seeds;
      report.events += outcome.events;
      report.reach.add(outcome.reach);
      const std::string where =
          cat("step ", points[i].step, " (", simtest::to_string(points[i].fault), ", ",
              simtest::to_string(points[i].role), points[i].lasting ? ", lasting)" : ")");
      if (!outcome.violation.empty()) {
        ++failures;
        std::printf("FAILED at %s: %s\n%s\n", where.c_str(), outcome.violation.c_str(),
                    sim::plan_text(plan).c_str());
      } else if (outcome.reach.count("walk: the step never came") > 0) {
        std::printf("NOT REACHED: %s\n", where.c_str());
      }
      std::fflush(stdout);
    }
    return Work{summary(report), failures == 0 ? 0 : 1};
  };
  std::vector<std::string> summaries;
  const int worst = in_workers(workers, work, summaries);
  sim::Report total;
  for (const std::string& text : summaries) add_summary(total, text);
  std::printf("%s", total.text().c_str());
  if (worst != 0) return worst;
  return total.seeds == points.size() && total.reach.count("walk: the step never came") == 0 ? 0
                                                                                             : 4;
}

}  // namespace

int main(int argc, char** argv) {
  const Arguments a = parse(argc, argv);
  if (a.list_defects) return list_defects(a);
  if (a.every && a.scenario != simtest::kWalkScenario) usage("--every is for --scenario walk");
  if (!a.seed_list.empty()) return run_listed(a);
  if (a.seconds > 0) return run_for_a_time(a);
  if (a.every) return run_walk(a);
  if (a.seed || !a.plan_file.empty()) return run_single(a);
  if (a.seeds == 0) usage("give --seed, --seeds, --seed-list, --seconds or --plan");
  return run_many(a);
}
