#include "internal/cluster/metastore/rules/move_blocks.h"

#include <algorithm>

namespace narad::metastore {

std::string explain_block(std::string_view word, std::string_view from, std::string_view to) {
  const auto at = std::find_if(kBlockTexts.begin(), kBlockTexts.end(),
                               [word](const BlockText& b) { return b.word == word; });
  if (at == kBlockTexts.end()) return {};
  std::string out;
  for (std::string_view rest = at->text; !rest.empty();) {
    if (rest.starts_with("FROM")) {
      out += from;
      rest.remove_prefix(4);
    } else if (rest.starts_with("TO")) {
      out += to;
      rest.remove_prefix(2);
    } else {
      out += rest.front();
      rest.remove_prefix(1);
    }
  }
  return out;
}

}  // namespace narad::metastore
