#pragma once
// Makes untrusted text safe to print on a terminal or to paste into a shell. Pure.
#include <initializer_list>
#include <string>
#include <string_view>

namespace narad {

// Returns `text` made safe for a terminal. Control characters, which could move the cursor, change
// colours or worse, become \xHH. Those of Unicode, and the characters that change the
// direction of text or end a line, become \uHHHH. `keep_lines` preserves line feeds
// and tabs. If `text` is not valid UTF-8, all its non-ASCII bytes are escaped too.
std::string printable(std::string_view text, bool keep_lines);

// The same for JSON text, which stays valid and keeps its meaning.
std::string printable_json(std::string_view json);

// Returns `text` as one word of a shell command. It is quoted only if necessary. Text with control
// characters uses the $'...' form of bash and zsh, so that the result is also printable.
std::string shell_quote(std::string_view text);
// Like shell_quote(), and puts "./" before a path that would otherwise be taken for a flag.
std::string shell_path(std::string_view path);
// Returns a command to suggest: `command`, the quoted `operands`, and `flags`, whose values the
// caller has quoted. If an operand would be taken for a flag, the operands come last, after "--".
std::string shell_command(std::string_view command,
                          std::initializer_list<std::string_view> operands,
                          std::string_view flags = {});

}  // namespace narad
