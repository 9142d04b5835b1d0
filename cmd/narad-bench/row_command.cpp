#include "cmd/narad-bench/row_command.h"

#include <cstdio>
#include <cstdlib>
#include <exception>
#include <utility>

#include "cmd/narad-bench/figures.h"
#include "pkg/base/text.h"

namespace narad::e2e {
namespace {

bool read_positive(const std::string& word, std::size_t& number) {
  number = parse_number<std::size_t>(word).value_or(0);
  return number > 0;
}

}  // namespace

RowCommand::RowCommand(const char* usage, std::set<std::string> rows)
    : usage_(usage), rows_(std::move(rows)) {}

void RowCommand::option(const std::string& name, std::string& text) {
  options_[name] = [&text](const std::string& word) {
    text = word;
    return true;
  };
}

void RowCommand::option(const std::string& name, std::size_t& number) {
  options_[name] = [&number](const std::string& word) { return read_positive(word, number); };
}

void RowCommand::option(const std::string& name, std::vector<std::size_t>& numbers) {
  options_[name] = [&numbers](const std::string& word) {
    return read_positive(word, numbers.emplace_back());
  };
}

bool RowCommand::parse(const std::vector<std::string>& words) {
  for (std::size_t i = 0; i < words.size(); ++i) {
    const std::string& word = words[i];
    if (word == "--check") {
      check_ = true;
    } else if (rows_.contains(word)) {
      named_.insert(word);
    } else {
      const auto option = options_.find(word);
      if (option == options_.end() || ++i == words.size() || !option->second(words[i]))
        return false;
    }
  }
  return true;
}

int RowCommand::run(int argc, char** argv, const std::function<void()>& bench) {
  ::setenv("NARAD_BUILD_DIR", "build/release", 0);
  if (!parse({argv + 1, argv + argc})) {
    std::fputs(usage_, stderr);
    return 2;
  }
  try {
    bench();
  } catch (const std::exception& trouble) {
    std::printf("%s\n", trouble.what());
    return 2;
  }
  return check_ && !all_good() ? 1 : 0;
}

}  // namespace narad::e2e
