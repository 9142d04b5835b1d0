#include "pkg/objstore/credentials.h"

#include <algorithm>

#include "pkg/base/quoting.h"
#include "pkg/base/text.h"
#include "pkg/base/text_file.h"
#include "pkg/http/ascii.h"

namespace narad::objstore {
namespace {

std::string_view without_blanks(std::string_view text) {
  const std::size_t first = text.find_first_not_of(" \t\r");
  if (first == std::string_view::npos) return {};
  return text.substr(first, text.find_last_not_of(" \t\r") - first + 1);
}

bool is_visible_ascii(std::string_view text) {
  return std::ranges::all_of(text, [](char c) { return c > ' ' && c < 0x7f; });
}

std::string* field_named(Credentials& credentials, std::string_view name) {
  if (http::equal_ignoring_case(name, "aws_access_key_id")) return &credentials.access_key_id;
  if (http::equal_ignoring_case(name, "aws_secret_access_key"))
    return &credentials.secret_access_key;
  if (http::equal_ignoring_case(name, "aws_session_token")) return &credentials.session_token;
  return nullptr;
}

}  // namespace

Result<void> check_credentials(const Credentials& credentials) {
  if (credentials.access_key_id.empty() || credentials.secret_access_key.empty()) {
    return bad_input(cat("the credentials have no ",
                         credentials.access_key_id.empty() ? "access key id" : "secret access key",
                         ": set both keys"));
  }
  if (!is_visible_ascii(credentials.access_key_id) ||
      !is_visible_ascii(credentials.session_token) ||
      http::has_control(credentials.secret_access_key)) {
    return bad_input(
        "the credentials contain a space, a line break or another invalid character: remove it");
  }
  return ok();
}

Result<Credentials> parse_credentials(std::string_view text, std::string_view profile) {
  NARAD_TRY(text, text_of_file(text));
  Credentials credentials;
  bool found = false;
  bool inside = false;
  for (std::size_t number = 1; !text.empty(); ++number) {
    const std::size_t end = std::min(text.find('\n'), text.size());
    const std::string_view line = without_blanks(text.substr(0, end));
    text.remove_prefix(std::min(end + 1, text.size()));
    if (line.empty() || line[0] == '#' || line[0] == ';') continue;
    const std::size_t mark = line.find(line[0] == '[' ? ']' : '=');
    if (mark == std::string_view::npos) {
      if (!inside && line[0] != '[') continue;
      return bad_input(cat("line ", number, " is malformed: write [profile] or name = value"));
    }
    if (line[0] == '[') {
      inside = without_blanks(line.substr(1, mark - 1)) == profile;
      found = found || inside;
    } else if (inside &&
               http::equal_ignoring_case(without_blanks(line.substr(0, mark)), "role_arn")) {
      return bad_input(cat("line ", number, ": the profile [", printable(profile, false),
                           "] has role_arn, and assuming a role is not supported: use a profile "
                           "with that role's keys, or an instance role"));
    } else if (std::string* field = field_named(credentials, without_blanks(line.substr(0, mark)));
               inside && field != nullptr) {
      *field = without_blanks(line.substr(mark + 1));
    }
  }
  if (!found) {
    return bad_input(cat("there is no profile [", printable(profile, false),
                         "]: add it, or choose another profile"));
  }
  NARAD_TRY(check_credentials(credentials));
  return credentials;
}

}  // namespace narad::objstore
