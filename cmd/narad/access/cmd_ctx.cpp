#include <filesystem>

#include "cmd/narad/access/commands.h"
#include "cmd/narad/common/contexts.h"
#include "cmd/narad/common/flags.h"
#include "cmd/narad/common/format.h"
#include "cmd/narad/common/passwords.h"
#include "cmd/narad/common/session.h"
#include "pkg/base/text.h"
#include "pkg/client/server_url.h"
#include "pkg/json/writer.h"

namespace narad::cli {
namespace {

// Loads the store, calls `change` on it, and prints the text or error that `change` returns.
template <class F>
int with_store(const Arguments& args, Terminal& terminal, const F& change) {
  auto outcome = [&]() -> Result<std::string> {
    NARAD_TRY(auto path, context_path());
    NARAD_TRY(auto store, load_contexts(path));
    return change(path, store);
  }();
  if (!outcome) return report(terminal, outcome.error(), args.command().exit_style);
  terminal.out(outcome.value());
  return 0;
}

Error unknown(const std::string& name) {
  return {Errc::not_found, cat("unknown context \"", name, "\"; narad ctx ls lists them")};
}

int ctx_add(const Arguments& args, Terminal& terminal) {
  return with_store(
      args, terminal, [&](const std::string& path, ContextStore& store) -> Result<std::string> {
        if (args.text("server").empty())
          return Error(Errc::invalid_argument, "--server is required");
        const std::string& name = args.operand(0);
        // Store an absolute path: later commands may run in another directory.
        std::string ca_file = args.text("cafile");
        const auto url = client::parse_server_url(args.text("server"));
        if (url && !url.value().tls && !ca_file.empty())
          return refuse("--cafile needs an https:// server");
        if (!ca_file.empty()) ca_file = std::filesystem::absolute(ca_file).string();
        NARAD_TRY(auto password, password_from_flags(args, terminal));
        if (!password && args.given("user") && can_prompt(terminal)) {
          NARAD_TRY(password, read_password(terminal, "Password to save (may be empty): "));
        }
        Connection& context = store.contexts[name];
        // With a new login, the context can still fall back to the others of its cluster.
        std::string cluster =
            same_server(context.server, args.text("server")) ? context.cluster : "";
        context = {args.text("server"), args.text("user"), password.value_or(""),
                   std::move(ca_file)};
        context.cluster = std::move(cluster);
        if (store.current.empty()) store.current = name;
        NARAD_TRY(save_contexts(path, store));
        if (const auto usable = check_login_is_private(context); !usable)
          complain(terminal, cat("warning: ", usable.error().text()));
        return cat("context \"", name, "\" saved (current: ", store.current, ")\n");
      });
}

int ctx_select(const Arguments& args, Terminal& terminal) {
  return with_store(args, terminal,
                    [&](const std::string& path, ContextStore& store) -> Result<std::string> {
                      const std::string& name = args.operand(0);
                      if (!store.contexts.contains(name)) return unknown(name);
                      store.current = name;
                      NARAD_TRY(save_contexts(path, store));
                      return cat("current context: ", name, "\n");
                    });
}

std::string contexts_as_json(const ContextStore& store) {
  json::Writer w;
  w.begin_array();
  for (const auto& [name, c] : store.contexts) {
    w.begin_object().member("name", name).member("server", c.server).member("user", c.user);
    w.member("cafile", c.ca_file).member("current", name == store.current).end_object();
  }
  return w.end_array().take() + '\n';
}

int ctx_ls(const Arguments& args, Terminal& terminal) {
  return with_store(
      args, terminal, [&](const std::string&, ContextStore& store) -> Result<std::string> {
        if (args.text("output") == "json") return contexts_as_json(store);
        if (store.contexts.empty()) {
          return std::string("no contexts; add one: narad ctx add NAME --server URL\n");
        }
        std::string out;
        for (const auto& [name, c] : store.contexts) {
          out += cat(name == store.current ? "* " : "  ", left(name, 16), ' ', left(c.server, 40),
                     " user=", c.user.empty() ? "-" : c.user, "\n");
        }
        return out;
      });
}

int ctx_rm(const Arguments& args, Terminal& terminal) {
  return with_store(args, terminal,
                    [&](const std::string& path, ContextStore& store) -> Result<std::string> {
                      const std::string& name = args.operand(0);
                      if (store.contexts.erase(name) == 0) return unknown(name);
                      const bool was_current = store.current == name;
                      if (was_current) store.current.clear();
                      NARAD_TRY(save_contexts(path, store));
                      if (was_current) {
                        terminal.err(
                            "note: no context is current now, so commands go to NARAD_ADDR or to "
                            "this machine; choose one with narad ctx select NAME\n");
                      }
                      return std::string();
                    });
}

}  // namespace

CommandSpec ctx_group() {
  using enum FlagKind;
  CommandSpec group = {.name = "ctx",
                       .summary = "Manage saved connections (contexts)",
                       .details =
                           "A context stores a broker URL and a login under a name. Commands use "
                           "the current context unless a flag or an environment variable overrides "
                           "it. The saved password is sent only to the saved URL.\n\n"
                           "Contexts are stored in contexts.json in $NARAD_CONFIG_DIR, "
                           "$XDG_CONFIG_HOME/narad or ~/.config/narad, whichever is set first. The "
                           "file holds passwords in plain text, and only its owner can read it."};
  group.children = {
      {.name = "add",
       .operands = "NAME",
       .operands_min = 1,
       .operands_max = 1,
       .summary = "Save a connection as a context",
       .details = "Replaces any context with the same name. If there is no current context, the "
                  "new one becomes current.",
       .flags = {{"server", 0, text, "", "URL", "URL of the broker (required)"},
                 {"user", 0, text, "", "NAME", "username to log in with"},
                 {"password", 0, text, "", "PASSWORD", "password to log in with"},
                 kPasswordStdin,
                 kPasswordFile,
                 {"cafile", 0, text, "", "FILE",
                  "PEM file of CA certificates that verify an https:// server"}},
       .run = ctx_add},
      {.name = "select",
       .operands = "NAME",
       .operands_min = 1,
       .operands_max = 1,
       .summary = "Make a context the current one",
       .run = ctx_select},
      {.name = "ls",
       .summary = "List contexts and mark the current one",
       .flags = {kTextOutput},
       .run = ctx_ls},
      {.name = "rm",
       .operands = "NAME",
       .operands_min = 1,
       .operands_max = 1,
       .summary = "Delete a context",
       .run = ctx_rm},
  };
  return group;
}

}  // namespace narad::cli
