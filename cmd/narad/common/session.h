#pragma once
// The runtime of a command that connects to a broker: its arguments, the terminal, an event loop
// and a client. run_session() owns the loop and the client, which live until the command returns.
#include <string>

#include "cmd/narad/common/contexts.h"
#include "cmd/narad/common/terminal.h"
#include "cmd/narad/parsing/parser.h"
#include "pkg/client/client.h"

namespace narad::cli {

inline constexpr int kUnknown = 3;  // exit status for "result unknown" (ExitCodeStyle::operators)
// How often a long command prints a line of progress.
inline constexpr Nanos kProgressEvery = std::chrono::seconds(5);

struct Session {
  const Arguments& args;
  Terminal& terminal;
  Env& env;
  Client& client;
  const Connection& login;  // the server and the login that the client uses
};

struct SessionOptions {
  bool signals = false;                  // the command waits for SIGINT and SIGTERM itself
  std::size_t connections = 8;           // maximum idle connections kept open
  std::uint64_t response_bytes_max = 0;  // 0: the HTTP client's default
  bool produces = false;  // the command avoids a node that is held for a stop or decommissioned
};

// Returns the options with which run_session() opens its client.
client::ClientOptions client_options_of(const Arguments& args, const SessionOptions& options);

// Runs `body` on a new event loop and returns its value as the exit status. If `body` fails,
// report() prints the error and chooses the status.
int run_session(const Arguments& args, Terminal& terminal, Task<Result<int>> (*body)(Session&),
                SessionOptions options = {});

// Print text that may come from a server or a file. On a terminal, control characters are escaped,
// so text styled by Terminal must not go through these functions.
void print_out(Terminal& terminal, std::string_view text);
void print_err(Terminal& terminal, std::string_view text);
// Prints "narad: text" and a newline to standard error, with the same escaping.
void complain(Terminal& terminal, std::string_view text);

// The server says which kind of thing is missing. This adds its name, from the command's operands.
Error with_missing_name(const Error& error, const Arguments& args);

// Prints the error and returns the exit status: 1, or kUnknown if the style is not classic and the
// error leaves the result unknown.
int report(Terminal& terminal, const Error& error, ExitCodeStyle exit_style);

// Prints `body` indented by two spaces, with a final newline. Prints a body that is not JSON
// unchanged, and nothing for an empty body.
void print_json(Terminal& terminal, std::string_view body);

// Like print_json(), but prints an outline of `body` if the command was given --output text.
void print_data(Session& s, std::string_view body);

// Prints the body with print_data(), and warns of nodes that have not confirmed the change.
void print_answer(Session& s, const client::Answer& answer);
// Sends one request and prints the response with print_answer().
Task<Result<int>> print_response(Session& s, client::Success success, http::Method method,
                                 std::string target, std::string body = {});

// Returns the error for arguments that a command does not accept.
Error refuse(std::string_view text);

}  // namespace narad::cli
