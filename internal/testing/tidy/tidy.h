#pragma once
// Checks for source tree rules that the compiler does not enforce. Each is a pure function from
// files to findings. tree_test.cpp runs them over the repository, and rules_test.cpp tests each
// against a planted violation. docs/CODING.md gives the reasons for the rules.
#include <cctype>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace narad::tidy {

struct SourceFile {
  std::string path;  // from the root of the repository, '/' separated
  std::string text;
};
using Tree = std::vector<SourceFile>;

struct Finding {
  std::string path;
  std::size_t line = 0;  // 1-based; 0 for the whole file
  std::string rule;      // a short fixed name, such as "door"
  std::string text;      // what is wrong and what to do instead
};
using Findings = std::vector<Finding>;
// Formats findings as "path:line: rule: text", one per line.
std::string to_text(const Findings& findings);

// ---- reading C++ ----------------------------------------------------------------------------

// Returns the text with comments and the contents of string and character literals blanked out.
// Newlines are kept, so line numbers do not change.
std::string code_only(std::string_view cpp);

struct Token {
  std::string_view text;  // an identifier or number, "::", "->", or one other character
  std::size_t line;
};
// REQUIRES: `code` outlives the tokens. Preprocessor lines are skipped.
std::vector<Token> tokens_of(std::string_view code);

struct Include {
  std::string target;
  bool quoted = false;
  std::size_t line = 0;
};
std::vector<Include> includes_of(std::string_view cpp);

std::vector<std::string_view> lines_of(std::string_view text);
std::string_view unindented(std::string_view line);

bool is_cpp(std::string_view path);  // .h or .cpp
// x_test.cpp, and the headers that only tests include: test_x.h, x_testing.h, x_for_test.h.
bool is_test(std::string_view path);
std::string_view directory_of(std::string_view path);

// ---- rules ----------------------------------------------------------------------------------

// Only pkg/env/real and cmd/ may use clocks, sleeps, files, sockets and threads directly. Other
// code uses the Env interfaces.
Findings check_banned_calls(const Tree& tree);

// The parsed `link_graph.txt` of a build directory. Lines are "dir: deps | test deps", and lists
// are separated by ';'.
struct LinkGraph {
  struct Directory {
    std::vector<std::string> deps;
    std::vector<std::string> test_deps;
  };
  std::map<std::string, Directory, std::less<>> directories;
};
LinkGraph parse_link_graph(std::string_view text);

// A file may include project headers only from its own directory or one that it links. pkg never
// includes internal, neither includes cmd, and only cmd and tests may use both pkg/sim and
// pkg/env/real.
Findings check_includes(const Tree& tree, const LinkGraph& graph);

// The folders of internal/ have an order, and a library may depend only on its own folder and lower
// ones. TEST_DEPS are not restricted.
Findings check_layers(const LinkGraph& graph);

// A core is pure decision logic. Neither it nor any project header that it includes may include
// Asio, Beast, SQLite, or an Env interface that waits or stores data. `cores` has one path per
// line; a trailing '*' makes it a prefix, and '#' starts a comment.
Findings check_cores(const Tree& tree, std::string_view cores);

// Headers start with #pragma once; files are at most kLinesMax long.
inline constexpr std::size_t kLinesMax = 1000;
Findings check_shape(const Tree& tree);
// Finds words that mark unfinished work, and paths of a developer's machine.
Findings check_words(const Tree& tree);
// Outside tests and the replay's rules, no code compares a feature level with a number, or names a
// level that every served cluster has.
Findings check_feature_levels(const Tree& tree);
// The routes of the HTTP API change, delete and detach topics only through LossGuard.
Findings check_guarded_calls(const Tree& tree);
// Every directory with sources has a README.md of at most a screen.
Findings check_readmes(const Tree& tree);
// Test names are Subject_Situation_Outcome with at most three requirement ids. No test is disabled.
Findings check_test_names(const Tree& tree);

// A place where a node logs at WARN or ERROR.
struct LogCall {
  std::string path;
  std::size_t line = 0;
  std::string_view level;  // "WARN" or "ERROR"; empty for NARAD_LOG, whose level is a variable
  std::string message;     // empty if it is not a literal
  // The Markdown text of the comment directly above the call that starts with "Operator:", or
  // empty. It says what the message means and what to do. Its links are relative to docs/.
  std::string explanation;
  std::size_t explanation_line = 0;
};
// Returns the calls in pkg/, internal/ and cmd/narad/, without those of tests. cmd/narad-docs
// generates docs/log-messages.md from them.
std::vector<LogCall> log_calls_of(const Tree& tree);
// Every WARN and ERROR message is a literal, and is explained at exactly one of its calls. Every
// explanation stands directly above a call.
Findings check_log_lines(const Tree& tree);

// Every relative link in a Markdown file names an existing file or directory, and its anchor names
// a heading by GitHub's rules. Fenced code and code spans have no links. The same holds for each
// path of a page under docs/ that a file mentions. The manual is installed without the sources, so
// it links only to its own files, and names the sources' Markdown files by paths, which must exist.
// REQUIRES: `tree` lists every file that may be linked to; the text of a file that is not to be
// checked may be empty.
Findings check_links(const Tree& tree);

// Every metric family declared in internal/core/metrics/narad_metrics.cpp must be updated: outside
// tests and benchmarks, its name is the first argument of counter(), gauge(), histogram() or add().
Findings check_metrics(const Tree& tree);

inline constexpr std::size_t kFunctionLinesMax = 70;
// Outside tests, a function has at most kFunctionLinesMax lines, unless it is a table: a list or a
// switch without conditions, loops, waits or early errors.
Findings check_function_lengths(const Tree& tree);

// ---- requirements ---------------------------------------------------------------------------

struct Coverage {
  std::vector<std::string> listed;     // ids of the list, in its order
  std::vector<std::string> uncovered;  // ids that appear in no test name
  Findings findings;                   // ids in test names that are not in the list
};
// Matches requirement ids to test names. `list` has the format of testdata/requirements.txt: an id
// and its text on each line, and '#' comments. In a test name, the id's hyphen becomes an
// underscore.
Coverage cover_requirements(const Tree& tree, std::string_view list);

inline bool is_word(char c) { return std::isalnum(static_cast<unsigned char>(c)) != 0 || c == '_'; }

}  // namespace narad::tidy
