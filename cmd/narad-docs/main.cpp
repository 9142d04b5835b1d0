// Rewrites the generated pages of the manual. Run it in the root of the repository.
#include <fstream>
#include <iostream>

#include "cmd/narad-docs/reference.h"

int main() {
  for (const narad::docs::Page& page : narad::docs::reference_pages()) {
    const std::string current = narad::docs::read_file(page.path);
    if (current.empty()) {
      std::cerr << "cannot read " << page.path << ": run this in the root of the repository\n";
      return 1;
    }
    const auto text = narad::docs::updated(page, current);
    if (!text) {
      std::cerr << text.error().text();
      return 1;
    }
    if (text.value() == current) continue;
    if (!(std::ofstream(page.path, std::ios::binary) << text.value() << std::flush)) {
      std::cerr << "cannot write " << page.path << "\n";
      return 1;
    }
    std::cout << "updated " << page.path << "\n";
  }
  return 0;
}
