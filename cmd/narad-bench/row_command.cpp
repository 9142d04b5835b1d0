#include "cmd/narad-bench/row_command.h"

#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <stdexcept>
#include <utility>

#include "cmd/narad-bench/figures.h"
#include "pkg/base/text.h"

namespace narad::e2e {
namespace {

std::size_t positive(const std::string& option, const std::string& word) {
  const std::size_t number = parse_number<std::size_t>(word).value_or(0);
  if (number == 0) {
    throw std::invalid_argument(cat(option, " needs a whole number above 0, not \"", word, "\""));
  }
  return number;
}

}  // namespace

RowCommand::RowCommand(const char* usage, std::set<std::string> rows)
    : usage_(usage), rows_(std::move(rows)) {}

void RowCommand::program_option(const std::string& name, std::string& path) {
  options_[name] = [name, &path](const std::string& word) {
    if (::access(word.c_str(), X_OK) != 0 || !std::filesystem::is_regular_file(word)) {
      throw std::invalid_argument(cat(name, " needs an executable file, not \"", word, "\""));
    }
    path = std::filesystem::absolute(word);
  };
}

void RowCommand::option(const std::string& name, std::size_t& number) {
  options_[name] = [name, &number](const std::string& word) { number = positive(name, word); };
}

void RowCommand::option(const std::string& name, std::vector<std::size_t>& numbers) {
  options_[name] = [name, &numbers](const std::string& word) {
    numbers.push_back(positive(name, word));
  };
}

void RowCommand::parse(const std::vector<std::string>& words) {
  for (std::size_t i = 0; i < words.size(); ++i) {
    const std::string& word = words[i];
    if (word == "--check") {
      check_ = true;
    } else if (word == "--help" || word == "-h") {
      help_ = true;
    } else if (rows_.contains(word)) {
      named_.insert(word);
    } else if (!options_.contains(word)) {
      throw std::invalid_argument(
          cat("there is no ", word.starts_with('-') ? "option" : "row", " \"", word, "\""));
    } else if (++i == words.size()) {
      throw std::invalid_argument(word + " needs a value");
    } else {
      options_.at(word)(words[i]);
    }
  }
}

int RowCommand::run(int argc, char** argv, const std::function<void()>& bench) {
  ::setenv("NARAD_BUILD_DIR", "build/release", 0);
  try {
    parse({argv + 1, argv + argc});
  } catch (const std::invalid_argument& error) {
    std::fprintf(stderr, "%s\n%s", error.what(), usage_);
    return 2;
  }
  if (help_) {
    std::fputs(usage_, stdout);
    return 0;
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
