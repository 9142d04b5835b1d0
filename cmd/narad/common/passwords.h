#pragma once
// Passwords outside the command line: from standard input, a prompt or a file, and the file in
// which a node keeps the admin password that it generated. All calls block.
#include <optional>
#include <string>
#include <string_view>

#include "cmd/narad/common/terminal.h"
#include "cmd/narad/parsing/parser.h"
#include "internal/security/password_keeper.h"

namespace narad::cli {

inline constexpr std::size_t kSecretFileBytesMax = 4096;

// Whether a person can answer a prompt.
bool can_prompt(const Terminal& terminal);

// Reads one line of standard input. On a terminal, it shows `prompt` and hides what is typed.
Result<std::string> read_password(Terminal& terminal, std::string_view prompt);

// Returns the password from --password, --password-stdin or --password-file, or nullopt if none of
// them is given.
Result<std::optional<std::string>> password_from_flags(const Arguments& args, Terminal& terminal);

Result<std::string> read_password_file(const std::string& path);

// Keeps a generated password in `admin-password` in the data directory, with mode 0600.
class AdminPasswordFile final : public security::PasswordKeeper {
 public:
  AdminPasswordFile(Terminal& terminal, const std::string& data_dir);
  Result<void> store(std::string_view password) override;
  Result<void> discard() override;
  void announce() override;

 private:
  Terminal& terminal_;
  std::string path_;
};

}  // namespace narad::cli
