#include "pkg/base/url.h"

#include <algorithm>

#include "pkg/base/text.h"

namespace narad {
namespace {

bool is_url_scheme(std::string_view text) {
  const auto letter = [](char c) { return to_lower(c) >= 'a' && to_lower(c) <= 'z'; };
  return !text.empty() && letter(text[0]) && std::ranges::all_of(text, [&](char c) {
    return letter(c) || (c >= '0' && c <= '9') || c == '+' || c == '-' || c == '.';
  });
}

// Ends `text` before the delimiter at `at`, and returns what followed it, or nullopt for npos.
std::optional<std::string_view> split_off(std::string_view& text, std::size_t at) {
  if (at == text.npos) return std::nullopt;
  const std::string_view tail = text.substr(at + 1);
  text = text.substr(0, at);
  return tail;
}

void split_authority(std::string_view text, Url& url) {
  url.authority = text;
  const std::optional<std::string_view> after_login = split_off(text, text.rfind('@'));
  url.has_login = after_login.has_value();
  text = after_login.value_or(text);
  if (!text.ends_with(']')) url.port = split_off(text, text.rfind(':'));
  url.host = text.starts_with('[') && text.ends_with(']') ? text.substr(1, text.size() - 2) : text;
}

}  // namespace

Url split_url(std::string_view text) {
  Url url;
  if (const std::size_t colon = text.find(':');
      colon != text.npos && is_url_scheme(text.substr(0, colon))) {
    url.scheme = text.substr(0, colon);
    text.remove_prefix(colon + 1);
  }
  if (text.starts_with("//")) {
    const std::size_t end = std::min(text.find_first_of("/?#", 2), text.size());
    split_authority(text.substr(2, end - 2), url);
    text.remove_prefix(end);
  }
  url.rest = text;
  url.fragment = split_off(text, text.find('#'));
  url.query = split_off(text, text.find('?'));
  url.path = text;
  return url;
}

}  // namespace narad
