#include "internal/core/model/messages/error_pattern.h"

#include <algorithm>
#include <span>

#include "pkg/base/mend.h"
#include "pkg/base/text.h"

namespace narad {
namespace {

// ---- Grouping::long_numbers --------------------------------------------------------------------

bool is_decimal_digit(char c) { return c >= '0' && c <= '9'; }

bool is_in_word(char c) {
  return is_decimal_digit(c) || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
}

bool is_capital(char c) { return c >= 'A' && c <= 'Z'; }

// Returns the letters and digits from `at` on.
std::string_view word_at(std::string_view text, std::size_t at) {
  text.remove_prefix(std::min(at, text.size()));
  return {text.begin(), std::ranges::find_if_not(text, is_in_word)};
}

// Whether a word can be one part of a UUID, a time or an address.
bool is_number_like(std::string_view word) {
  return std::ranges::any_of(word, is_decimal_digit) ||
         (word.size() >= 4 && word.find_first_not_of("abcdefABCDEF") == std::string_view::npos);
}

// As in "E1001", "ORA-00001" and "errno=1001".
bool is_error_code(std::string_view word, std::string_view word_before) {
  constexpr std::string_view kNames[] = {"code",  "Code",  "errno",  "Errno",
                                         "error", "Error", "status", "Status"};
  const auto is_short = [](std::string_view text) { return text.size() <= 5; };
  const std::string_view number(std::ranges::find_if_not(word, is_capital), word.end());
  if (number.size() < word.size() && is_short(number) &&
      std::ranges::all_of(number, is_decimal_digit))
    return true;
  const bool is_name = word_before.size() > 2 && std::ranges::all_of(word_before, is_capital);
  return is_short(word) && (is_name || std::ranges::count(kNames, word_before) > 0);
}

std::string without_long_numbers(std::string_view detail) {
  constexpr int kDigitsOfId = 4;
  constexpr std::string_view kJoints = "-_.:";
  std::string pattern;
  std::string_view before = "code";  // a short number by itself is one
  for (std::size_t at = 0; at < detail.size();) {
    std::size_t end = at + word_at(detail, at).size();
    if (end == at) {
      pattern += detail[at++];
      continue;
    }
    while (is_number_like(word_at(detail, at)) && is_number_like(word_at(detail, end + 1)) &&
           kJoints.find(detail[end]) != std::string_view::npos)
      end += 1 + word_at(detail, end + 1).size();
    const std::string_view word = detail.substr(at, end - at);
    const bool is_id = std::ranges::count_if(word, is_decimal_digit) >= kDigitsOfId &&
                       !is_error_code(word, before);
    pattern += is_id ? "*" : word;
    before = word;
    at = end;
  }
  return pattern;
}

// ---- Grouping::values --------------------------------------------------------------------------

constexpr std::string_view kSeparators = " \t\r\n\"'`(),;<>[]{}=|";
// A longer quotation is a sentence, such as the message of a nested exception.
constexpr std::ptrdiff_t kQuotedValueSpacesMax = 3;
// Beside a cut, this many words are the same although the values around them differ in length.
constexpr std::size_t kWordsBesideACut = 6;

// What follows one of these words names the error, and not the message.
constexpr std::string_view kErrorLabels[] = {
    "code", "errno",  "error",   "err", "status", "statuscode", "errorcode", "sqlstate", "signal",
    "exit", "reason", "message", "msg", "detail", "type",       "http",      "cause",    "errors"};
// A number from 400 to 599 after one of these is a status of HTTP or SMTP.
constexpr std::string_view kStatusLabels[] = {"returned", "responded", "received", "response",
                                              "got",      "with",      "was",      "said"};

bool is_small_letter(char c) { return c >= 'a' && c <= 'z'; }
bool has_digit(std::string_view text) { return std::ranges::any_of(text, is_decimal_digit); }
bool has_only(std::string_view text, std::string_view characters) {
  return !text.empty() && text.find_first_not_of(characters) == std::string_view::npos;
}

// Only the last part of a name such as "status_code" counts.
bool is_label(std::string_view word, std::span<const std::string_view> labels) {
  const std::string name = lower_case(word.substr(word.find_last_of("_-") + 1));
  return std::ranges::count(labels, name) > 0;
}

// As in "psycopg2.errors.UniqueViolation" and "S3Exception".
bool is_class_name(std::string_view word) {
  if (word.ends_with("Error") || word.ends_with("Exception")) return true;
  const std::size_t dot = word.rfind('.');
  const std::string_view last = word.substr(dot + 1);
  return dot != word.npos && last.size() > 4 && is_capital(last[0]) && is_small_letter(last[1]) &&
         !has_digit(last);
}

// A mail address, a path, or the name of a host or a file.
bool is_address(std::string_view word) {
  const auto slashes = std::ranges::count(word, '/');
  if (word.find('@', 1) != word.npos || word.find('\\') != word.npos) return true;
  if (slashes > 0) return slashes > 1 || word[0] == '/' || word.find('.') != word.npos;
  const std::size_t dot = word.rfind('.');
  if (dot == word.npos || dot == 0) return false;
  const std::string_view last = word.substr(dot + 1);
  // Python has exceptions such as "socket.timeout".
  return !last.empty() && std::ranges::all_of(last, is_small_letter) &&
         (last.size() <= 4 || (word.find('.') != dot && std::ranges::none_of(word, is_capital)));
}

// An id that has no digit by chance, such as "cus_NffrFeUfNVzHib".
bool is_prefixed_id(std::string_view word) {
  const std::size_t joint = word.rfind('_');
  const std::string_view last = word.substr(joint + 1);
  return joint != word.npos && last.size() >= 12 && std::ranges::count_if(last, is_capital) >= 3 &&
         std::ranges::any_of(last, is_small_letter);
}

// Builds the pattern of one text from left to right.
class ValueMask {
 public:
  explicit ValueMask(std::string_view text) : text_(text) {}

  std::string run() {
    while (at_ < text_.size()) {
      if (const std::size_t end = end_of_quoted_value(); end != 0) {
        pattern_ += cat(text_[at_], '*', text_[end - 1]);
        label_ = "*";
        at_ = end;
      } else if (kSeparators.find(text_[at_]) != std::string_view::npos || text_[at_] == ':') {
        if (text_[at_] == '\n') label_ = {};
        pattern_ += text_[at_++];
      } else {
        add_word();
      }
    }
    return std::move(pattern_);
  }

 private:
  char before(std::size_t distance = 1) const {
    return at_ >= distance ? text_[at_ - distance] : ' ';
  }
  bool begins_clause() const {
    const std::size_t last = pattern_.find_last_not_of(" [");
    return last == std::string::npos || std::string_view("\n:(").find(pattern_[last]) != text_.npos;
  }

  // Returns the position after a quoted value that begins here, or 0.
  std::size_t end_of_quoted_value() const {
    const char quote = text_[at_];
    // PostgreSQL writes "Key (name)=(ana)".
    if (quote == '(' && before() == '=' && before(2) == ')') return text_.find(')', at_) + 1;
    if ((quote != '"' && quote != '\'' && quote != '`') || is_in_word(before())) return 0;
    std::size_t close = text_.find(quote, at_ + 1);
    while (close != text_.npos && !word_at(text_, close + 1).empty())  // an apostrophe
      close = text_.find(quote, close + 1);
    if (close == text_.npos || at_ + 1 == close) return 0;
    const std::string_view value = text_.substr(at_ + 1, close - at_ - 1);
    if (std::string_view(" :,)}]").find(value[0]) != value.npos) return 0;  // it ends a quotation
    const bool in_object = pattern_.find('{') != std::string::npos;
    const bool is_key = in_object && text_.substr(close + 1).starts_with(':');
    const bool is_labelled = is_label(label_, kErrorLabels) && (in_object || before() == '=');
    // As in ValueError('bad amount'), but not in KeyError('vat').
    const auto spaces = std::ranges::count(value, ' ');
    const bool follows_error =
        before(2) == ':' && (is_label(label_, kErrorLabels) || is_after_code_);
    const bool is_message = spaces > (before() == '(' || follows_error ? 0 : kQuotedValueSpacesMax);
    return is_key || is_labelled || is_message ? 0 : close + 1;
  }

  // A colon ends a word, except in a URL or after a drive letter.
  std::string_view next_word() const {
    std::string_view word = text_.substr(at_, text_.find_first_of(kSeparators, at_) - at_);
    const std::size_t colon = word.find(':');
    const std::string_view rest = word.substr(std::min(colon, word.size()));
    if (!rest.starts_with("://") && !rest.starts_with(":\\")) word = word.substr(0, colon);
    const std::size_t last = word.find_last_not_of(".:!?");
    return last == word.npos ? word : word.substr(0, last + 1);
  }

  bool is_code(std::string_view word) const {
    constexpr std::string_view kDigits = "0123456789";
    if (word.size() == 3 && has_only(word, kDigits) && (word[0] == '4' || word[0] == '5')) {
      // Not the port of "host:443", or the line of "main.go:412".
      if ((begins_clause() && before() != ':') || is_label(label_, kStatusLabels)) return true;
    }
    if (word.size() <= 5 && (label_.empty() || is_label(label_, kErrorLabels))) return true;
    // As in "E11000" and "ORA-00001".
    const std::string_view number(std::ranges::find_if_not(word, is_capital), word.end());
    const std::size_t letters = word.size() - number.size();
    if (letters > 1 && number.starts_with("-0")) return number.size() == 6;
    return letters == 1 && number.size() >= 4 && number.size() <= 5 && has_only(number, kDigits);
  }

  bool is_value(std::string_view word) const {
    if (word.starts_with("HTTP/") || is_class_name(word)) return false;
    if (is_address(word) || is_prefixed_id(word)) return true;
    if (has_digit(word)) return !is_code(word);
    return before() == '=' && !is_label(label_, kErrorLabels);
  }

  void add_word() {
    const std::string_view word = next_word();
    const bool is_hidden = is_value(word);
    // The parts of a time, or of an address with its port, are one value.
    const std::size_t last = pattern_.find_last_not_of(':');
    if (is_hidden && before() == ':' && last != std::string::npos && pattern_[last] == '*')
      pattern_.resize(last);
    pattern_ += is_hidden ? "*" : word;
    is_after_code_ = !is_hidden && has_digit(word);
    label_ = word.starts_with("HTTP/") ? "HTTP" : word;
    at_ += word.size();
  }

  const std::string_view text_;
  std::size_t at_ = 0;
  std::string_view label_;  // the previous word of this line
  bool is_after_code_ = false;
  std::string pattern_;
};

// Returns the first line, or the first words if that line was cut.
std::string stable_beginning(std::string_view text) {
  const std::size_t line_end = text.find('\n');
  std::string pattern = ValueMask(text.substr(0, line_end)).run();
  if (line_end != text.npos) return pattern;
  std::size_t end = 0;
  for (std::size_t words = 0; words < kWordsBesideACut; ++words) {
    const std::size_t space = pattern.find(' ', end + 1);
    if (space == pattern.npos) break;
    end = space;
  }
  return pattern.substr(0, end);
}

// Returns the last line, or the last words if that line was cut.
std::string stable_end(std::string_view text) {
  text = text.substr(0, text.find_last_not_of(" \r\n") + 1);
  const std::size_t line_start = text.rfind('\n') + 1;
  std::string pattern = ValueMask(text.substr(line_start)).run();
  if (line_start != 0) return pattern;
  std::size_t start = pattern.size();
  for (std::size_t words = 0; words < kWordsBesideACut && start > 0; ++words) {
    const std::size_t space = pattern.rfind(' ', start - 1);
    if (space == pattern.npos) break;
    start = space;
  }
  return pattern.substr(std::min(start + 1, pattern.size()));
}

}  // namespace

std::string pattern_of(std::string_view detail, Grouping grouping) {
  if (grouping == Grouping::long_numbers) return without_long_numbers(detail);
  // The place of a cut moves with the length of the values, so only the two ends can be compared.
  const std::size_t cut = detail.find(kOmissionMark);
  if (cut == detail.npos) return ValueMask(detail).run();
  return cat(stable_beginning(detail.substr(0, cut)), kOmissionMark,
             stable_end(detail.substr(cut + kOmissionMark.size())));
}

}  // namespace narad
