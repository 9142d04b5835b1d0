#include "internal/testing/simtest/checks/job.h"

#include "pkg/base/text.h"

namespace narad::simtest::swarm {

std::string Content::payload() const {
  if (bytes == 1) return cat(number % 10);
  std::string text(bytes, '"');
  std::uint64_t state = number;
  for (std::size_t i = 1; i + 1 < bytes; ++i) {
    state = state * 6364136223846793005ULL + 1442695040888963407ULL;
    text[i] = static_cast<char>('a' + (state >> 60U));
  }
  return text;
}

void Job::note(Time at, const std::string& event) { story.push_back(cat(show(at), ' ', event)); }

std::string show(Time at) {
  const std::int64_t ms = at / std::chrono::milliseconds(1);
  return cat(ms / 1000, '.', cat(1000 + ms % 1000).substr(1));
}

}  // namespace narad::simtest::swarm
