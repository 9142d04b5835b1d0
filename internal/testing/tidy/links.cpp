#include <algorithm>
#include <optional>
#include <set>

#include "internal/testing/tidy/tidy.h"
#include "pkg/base/text.h"

namespace narad::tidy {
namespace {

constexpr std::size_t kNowhere = std::string_view::npos;

// The anchors of every file and directory, by path. Only Markdown files have anchors.
using LinkTargets = std::map<std::string, std::set<std::string>, std::less<>>;

// Returns how often the character at `at` is repeated from there.
std::size_t run_length(std::string_view text, std::size_t at) {
  return std::min(text.find_first_not_of(text[at], at), text.size()) - at;
}

// Returns the lines of a page. Those of fenced code blocks are empty.
std::vector<std::string_view> prose_lines(std::string_view page) {
  std::vector<std::string_view> lines = lines_of(page);
  std::string_view fence;
  for (std::string_view& line : lines) {
    const std::string_view text = unindented(line);
    if (!fence.empty()) {
      if (text.starts_with(fence)) fence = {};
      line = {};
    } else if (text.starts_with("```") || text.starts_with("~~~")) {
      fence = text.substr(0, run_length(text, 0));
      line = {};
    }
  }
  return lines;
}

// A code span ends at the next run of as many backticks as it starts with.
std::string without_code_spans(std::string_view line) {
  std::string out(line);
  for (std::size_t at = out.find('`'); at != kNowhere; at = out.find('`', at)) {
    const std::size_t length = run_length(out, at);
    std::size_t end = out.find('`', at + length);
    while (end != kNowhere && run_length(out, end) != length) {
      end = out.find('`', end + run_length(out, end));
    }
    if (end == kNowhere) {
      at += length;
    } else {
      out.replace(at, end + length - at, " ");
    }
  }
  return out;
}

// GitHub writes a heading in lower case, turns spaces into hyphens, and drops punctuation.
std::string anchor_of(std::string_view heading) {
  constexpr char kPunctuationLead = '\xe2';  // in UTF-8: dashes, quotation marks, arrows and so on
  std::string out;
  for (std::size_t at = 0; at < heading.size(); ++at) {
    const char c = heading[at];
    const auto byte = static_cast<unsigned char>(c);
    if (heading.substr(at).starts_with("](")) {
      at = std::min(heading.find(')', at), heading.size());
    } else if (c == kPunctuationLead) {
      at += 2;
    } else if (c == ' ' || c == '-') {
      out += '-';
    } else if (is_word(c) || byte >= 0x80) {
      out += static_cast<char>(std::tolower(byte));
    }
  }
  return out;
}

std::set<std::string> anchors_of(std::string_view page) {
  std::set<std::string> anchors;
  for (std::string_view line : prose_lines(page)) {
    if (!line.starts_with('#')) continue;
    line.remove_prefix(run_length(line, 0));
    if (!line.starts_with(' ')) continue;
    const std::string first =
        anchor_of(unindented(line.substr(0, line.find_last_not_of("# ") + 1)));
    std::string anchor = first;
    for (int repeat = 1; !anchors.insert(anchor).second; ++repeat) anchor = cat(first, "-", repeat);
  }
  return anchors;
}

// Returns the targets of the inline links, link definitions and HTML attributes in a line.
std::vector<std::string> links_in(std::string_view line) {
  const std::string text = without_code_spans(line);
  std::vector<std::string> links;
  for (const std::string_view start : {"](", "]: ", " src=\"", " href=\""}) {
    for (std::size_t at = text.find(start); at != kNowhere; at = text.find(start, at + 1)) {
      if (start == "]: " && (text[0] != '[' || text.find(']') != at)) continue;
      const std::size_t begin = at + start.size();
      links.push_back(text.substr(begin, text.find_first_of(" )\"", begin) - begin));
    }
  }
  return links;
}

// Returns the paths of pages under docs/ that a line mentions, with their anchors.
std::vector<std::string_view> pages_in(std::string_view line) {
  const auto in_name = [](char c) { return is_word(c) || c == '-'; };
  std::vector<std::string_view> pages;
  for (std::size_t at = line.find("docs/"); at != kNowhere; at = line.find("docs/", at + 1)) {
    if (at > 0 && in_name(line[at - 1])) continue;
    std::size_t end = at;
    while (end < line.size() && (in_name(line[end]) || line[end] == '/')) ++end;
    if (!line.substr(end).starts_with(".md")) continue;
    end += 3;
    if (line.substr(end).starts_with('#')) {
      for (++end; end < line.size() && in_name(line[end]);) ++end;
    }
    pages.push_back(line.substr(at, end - at));
  }
  return pages;
}

// Returns the path from the root, or nothing if `relative` leads out of the repository.
std::optional<std::string> resolved(std::string_view directory, std::string_view relative) {
  std::string path(relative.starts_with('/') ? std::string_view() : directory);
  while (!relative.empty()) {
    const std::string_view step = relative.substr(0, relative.find('/'));
    relative.remove_prefix(std::min(step.size() + 1, relative.size()));
    if (step == "..") {
      if (path.empty()) return std::nullopt;
      path.resize(directory_of(path).size());
    } else if (!step.empty() && step != ".") {
      path += cat(path.empty() ? "" : "/", step);
    }
  }
  return path;
}

// The packages install these files, and no others of the source tree beside them.
bool is_in_manual(std::string_view path) {
  return path == "README.md" || path == "docs" || path.starts_with("docs/");
}

// Returns the paths of Markdown files in the source tree that a line has as code spans.
std::vector<std::string_view> source_pages_in(std::string_view line) {
  std::vector<std::string_view> pages;
  for (std::size_t end = line.find(".md`"); end != kNowhere; end = line.find(".md`", end + 1)) {
    const std::size_t begin = line.rfind('`', end) + 1;
    const std::string_view path = line.substr(begin, end + 3 - begin);
    if (path.find('/') == kNowhere || path.starts_with('/') || is_in_manual(path)) continue;
    if (path.find(' ') == kNowhere) pages.push_back(path);
  }
  return pages;
}

// Returns what is wrong with a link in the file `from`, or nothing.
std::string_view problem_of_link(const LinkTargets& targets, std::string_view from,
                                 std::string_view link) {
  if (link.find(':') != kNowhere) return {};  // a URL
  const std::string_view file = link.substr(0, link.find('#'));
  const std::optional<std::string> path =
      file.empty() ? std::string(from) : resolved(directory_of(from), file);
  const auto target = path ? targets.find(*path) : targets.end();
  if (target == targets.end()) return "no such file";
  if (is_in_manual(from) && !is_in_manual(target->first)) {
    return "the installed manual lacks this file; write its path as code";
  }
  const std::string anchor(link.substr(std::min(file.size() + 1, link.size())));
  if (anchor.empty() || !target->first.ends_with(".md")) return {};
  return target->second.contains(anchor) ? "" : "no such heading";
}

void check_links_of(const SourceFile& file, const LinkTargets& targets, Findings& out) {
  const std::vector<std::string_view> lines = lines_of(file.text);
  const std::vector<std::string_view> prose =
      file.path.ends_with(".md") ? prose_lines(file.text) : std::vector<std::string_view>();
  for (std::size_t i = 0; i < lines.size(); ++i) {
    const auto check = [&](std::string_view from, std::string_view link) {
      const std::string_view problem = problem_of_link(targets, from, link);
      if (!problem.empty()) out.push_back({file.path, i + 1, "link", cat(link, ": ", problem)});
    };
    const std::vector<std::string> links =
        prose.empty() ? std::vector<std::string>() : links_in(prose[i]);
    for (const std::string& link : links) check(file.path, link);
    for (const std::string_view page : pages_in(lines[i])) {
      const auto is_page = [page](const std::string& link) { return link.ends_with(page); };
      if (std::ranges::none_of(links, is_page)) check("", page);
    }
    if (prose.empty() || !is_in_manual(file.path)) continue;
    for (const std::string_view page : source_pages_in(prose[i])) check("", page);
  }
}

}  // namespace

Findings check_links(const Tree& tree) {
  LinkTargets targets;
  for (const SourceFile& file : tree) {
    if (file.path.ends_with(".md")) targets[file.path] = anchors_of(file.text);
    for (std::string_view path = file.path; !path.empty(); path = directory_of(path)) {
      targets.try_emplace(std::string(path));
    }
  }
  targets.try_emplace("");  // the root
  Findings out;
  for (const SourceFile& file : tree) check_links_of(file, targets, out);
  return out;
}

}  // namespace narad::tidy
