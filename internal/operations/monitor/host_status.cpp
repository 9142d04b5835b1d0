#include "internal/operations/monitor/host_status.h"

#include <algorithm>
#include <map>

#include "pkg/base/shorten.h"

namespace narad::monitor {

wire::HostStatus host_status(UnixMillis now, const CertificateSource& certificates,
                             bool previous_secret) {
  wire::HostStatus status{now, {}, previous_secret};
  const auto add = [&](const char* use, const std::vector<Certificate>& chain) {
    const auto first = std::ranges::min_element(chain, {}, &Certificate::expires);
    if (first != chain.end()) status.certificates.push_back({use, first->subject, first->expires});
  };
  if (certificates) {
    add("http", certificates().http);
    add("cluster", certificates().cluster);
  }
  return status;
}

std::vector<std::string> fit_for_report(std::vector<std::string> texts) {
  constexpr std::size_t kTextsMax = 200, kTextBytesMax = 1000;
  // The list is sorted by kind, so a kind with many entries must not push out the later ones.
  constexpr std::size_t kOfOneKindMax = 20;
  std::map<std::string, std::size_t> counts;
  std::erase_if(texts, [&](const std::string& text) {
    return ++counts[text.substr(0, text.find_first_of(": ="))] > kOfOneKindMax;
  });
  texts.resize(std::min(texts.size(), kTextsMax));
  for (std::string& text : texts) text = shortened(text, kTextBytesMax, "...");
  return texts;
}

}  // namespace narad::monitor
