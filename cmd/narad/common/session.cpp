#include "cmd/narad/common/session.h"

#include <algorithm>

#include "cmd/narad/common/contexts.h"
#include "cmd/narad/common/fallback.h"
#include "cmd/narad/common/flags.h"
#include "cmd/narad/common/format.h"
#include "cmd/narad/common/outline.h"
#include "cmd/narad/common/passwords.h"
#include "cmd/narad/common/readable.h"
#include "cmd/narad/common/server_client.h"
#include "pkg/base/quoting.h"
#include "pkg/base/text.h"
#include "pkg/client/server_url.h"
#include "pkg/env/real/runtime.h"
#include "pkg/json/text.h"

namespace narad::cli {
namespace {

constexpr Nanos kTimeoutMax = std::chrono::days(365);  // so that no deadline overflows

// Adds the sources of a password that resolve_connection() does not read.
Result<void> complete_login(Connection& connection, const Arguments& args, Terminal& terminal) {
  NARAD_TRY(std::optional<std::string> password, password_from_flags(args, terminal));
  const std::string file = environment("NARAD_PASS_FILE");
  if (!password && !file.empty() && environment("NARAD_PASS").empty()) {
    NARAD_TRY(password, read_password_file(file));
  }
  if (!password && connection.password.empty() && args.given("user") && can_prompt(terminal)) {
    NARAD_TRY(password, read_password(terminal, cat("Password of ", connection.user, ": ")));
  }
  if (password) connection = resolve_connection(args, *password);
  if (connection.user.empty() && password) {
    complain(terminal, "warning: the password is not used, because no user is set; give --user");
  }
  return ok();
}

// A mistake in a list must not stay hidden until the servers before it are down.
Result<void> check_listed_servers(const Connection& connection) {
  if (connection.listed.size() == 1) return ok();
  for (const std::string& server : connection.listed) {
    NARAD_TRY(client::parse_server_url(server));
    NARAD_TRY(check_login_is_private({server, connection.user, connection.password}));
  }
  return ok();
}

Task<int> run_body(Session session, Task<Result<int>> (*body)(Session&), Connection connection) {
  auto result = co_await body(session);
  if (result) co_return result.value();
  const int status = report(session.terminal, with_missing_name(result.error(), session.args),
                            session.args.command().exit_style);
  if (result.error().has(kCertificateRejected)) {
    complain(session.terminal,
             connection.ca_file.empty()
                 ? "the server's certificate was checked against the system's CAs; name another CA "
                   "with --cafile"
                 : cat("the server's certificate was checked against ", connection.ca_file));
  }
  if (!connection.server.starts_with("https:") && result.error().has(http::kClosedWithoutAnswer)) {
    complain(session.terminal, "if the server uses TLS, its URL must start with https://");
  }
  if (connection.login_withheld && result.error().code() == Errc::unauthenticated) {
    complain(session.terminal,
             "the current context's login is sent only to that context's server; give --user and "
             "--password, or add a context for this server");
  }
  co_return status;
}

}  // namespace

void print_out(Terminal& terminal, std::string_view text) {
  if (!terminal.out_is_terminal()) return terminal.out(text);
  terminal.out(printable(text, true));
}

void print_err(Terminal& terminal, std::string_view text) {
  if (!terminal.err_is_terminal()) return terminal.err(text);
  terminal.err(printable(text, true));
}

void complain(Terminal& terminal, std::string_view text) {
  print_err(terminal, cat("narad: ", text, "\n"));
}

Error with_missing_name(const Error& error, const Arguments& args) {
  struct Kind {
    std::string_view text, operands;  // how the command's operands begin
    std::size_t operand = 0;
  };
  constexpr Kind kKinds[] = {{"topic not found", "TOPIC"},
                             {"topic not found", "[TOPIC"},
                             {"topic not found", "NAME"},
                             {"topic not found", "PARENT"},
                             {"topic not found", "DLQ"},
                             {"user not found", "USERNAME"},
                             {"access key not found", "USERNAME ACCESS_KEY_ID", 1}};
  for (const Kind& kind : kKinds) {
    std::string text = error.text();
    const std::size_t at = text.find(kind.text), end = at + kind.text.size();
    if (at == text.npos || text.compare(end, 1, ":") == 0) continue;
    if (!args.command().operands.starts_with(kind.operands) || kind.operand >= args.operand_count())
      continue;
    return error.with_text(text.insert(end, cat(": ", args.operand(kind.operand))));
  }
  return error;
}

int report(Terminal& terminal, const Error& error, ExitCodeStyle exit_style) {
  complain(terminal, error.text());
  if (exit_style == ExitCodeStyle::classic) return 1;
  bool unknown = error.code() == Errc::unavailable || error.code() == Errc::unknown_outcome ||
                 error.code() == Errc::data_loss;
  return unknown ? kUnknown : 1;
}

client::ClientOptions client_options_of(const Arguments& args, const SessionOptions& options) {
  client::ClientOptions client_options;
  client_options.name = "narad-cli";
  client_options.pool.idle_max = options.connections;
  if (options.response_bytes_max != 0)
    client_options.pool.body_bytes_max = options.response_bytes_max;
  if (const Nanos timeout = args.duration("timeout"); timeout > Nanos(0)) {
    client_options.timeout = std::min(timeout, kTimeoutMax);
  }
  return client_options;
}

int run_session(const Arguments& args, Terminal& terminal, Task<Result<int>> (*body)(Session&),
                SessionOptions options) {
  if (auto named = check_named_context(args); !named) {
    return report(terminal, named.error(), args.command().exit_style);
  }
  Connection connection = resolve_connection(args);
  if (auto login = complete_login(connection, args, terminal); !login) {
    return report(terminal, login.error(), args.command().exit_style);
  }
  if (auto listed = check_listed_servers(connection); !listed) {
    return report(terminal, listed.error(), args.command().exit_style);
  }
  RuntimeOptions runtime_options;
  runtime_options.handle_signals = options.signals;
  runtime_options.log.level = LogLevel::error;
  runtime_options.log.format = LogOptions::Format::text;
  runtime_options.log.fd = 2;
  if (connection.listed.size() > 1 || !other_contexts(args).empty()) {
    RuntimeOptions probing = runtime_options;
    probing.handle_signals = false;
    Runtime probes(probing);
    probes.run(fall_back_if_down(probes.env(), args, terminal, connection,
                                 options.produces ? ReadyFor::producing : ReadyFor::requests));
  }
  Runtime runtime(runtime_options);
  const auto url = client::parse_server_url(connection.server);
  if (url && !url.value().tls && !args.text("cafile").empty()) {
    const Error error(Errc::invalid_argument, cat("--cafile needs an https:// server, but ",
                                                  connection.server, " does not use TLS"));
    return report(terminal, error, args.command().exit_style);
  }
  const auto opened =
      ServerClient::open(runtime.env(), connection, client_options_of(args, options));
  if (!opened) return report(terminal, opened.error(), args.command().exit_style);
  const Session session{args, terminal, runtime.env(), opened.value()->client(), connection};
  return runtime.run(run_body(session, body, connection));
}

void print_json(Terminal& terminal, std::string_view body) {
  if (body.empty()) return;
  auto pretty = json::pretty(body);
  print_out(terminal, pretty ? cat(*pretty, "\n") : std::string(body));
}

void print_data(Session& s, std::string_view body) {
  // A schema or a plan is shown as it is, even on a terminal.
  const bool is_readable =
      s.terminal.out_is_terminal() &&
      std::ranges::count(s.args.command().flags, kOutput.help, &FlagSpec::help) > 0;
  const bool as_text = s.args.given("output") ? s.args.text("output") == "text" : is_readable;
  const auto text = !as_text      ? std::nullopt
                    : is_readable ? readable_outline(std::string(body))
                                  : outline(std::string(body));
  if (text) return print_out(s.terminal, *text);
  print_json(s.terminal, body);
}

void print_answer(Session& s, const client::Answer& answer) {
  print_data(s, answer.body);
  if (!answer.unconfirmed_nodes.empty()) {
    print_err(s.terminal,
              cat("warning: these nodes did not confirm the change, and may accept the user's "
                  "access keys as before until they reach the leader again: ",
                  printable(answer.unconfirmed_nodes, false), "\n"));
  }
}

Task<Result<int>> print_response(Session& s, client::Success success, http::Method method,
                                 std::string target, std::string body) {
  std::string type = body.empty() ? "" : "application/json";
  NARAD_CO_TRY(auto answer, co_await s.client.call(success, method, std::move(target),
                                                   std::move(body), std::move(type)));
  print_answer(s, answer);
  co_return 0;
}

Error refuse(std::string_view text) { return {Errc::invalid_argument, std::string(text)}; }

}  // namespace narad::cli
