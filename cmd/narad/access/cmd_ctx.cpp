#include <filesystem>

#include "cmd/narad/commands.h"
#include "cmd/narad/common/contexts.h"
#include "cmd/narad/common/format.h"
#include "cmd/narad/common/passwords.h"
#include "cmd/narad/common/session.h"
#include "pkg/base/text.h"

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

}  // namespace

int ctx_add(const Arguments& args, Terminal& terminal) {
  return with_store(
      args, terminal, [&](const std::string& path, ContextStore& store) -> Result<std::string> {
        if (args.text("server").empty())
          return Error(Errc::invalid_argument, "--server is required");
        const std::string& name = args.operand(0);
        // Store an absolute path: later commands may run in another directory.
        std::string ca_file = args.text("cafile");
        if (!ca_file.empty()) ca_file = std::filesystem::absolute(ca_file).string();
        NARAD_TRY(auto password, password_from_flags(args, terminal));
        if (!password && args.given("user") && can_prompt(terminal)) {
          NARAD_TRY(password, read_password(terminal, "Password to save (may be empty): "));
        }
        store.contexts[name] = {args.text("server"), args.text("user"), password.value_or(""),
                                std::move(ca_file)};
        if (store.current.empty()) store.current = name;
        NARAD_TRY(save_contexts(path, store));
        const std::string warning = plaintext_login_warning(store.contexts[name]);
        if (!warning.empty()) complain(terminal, warning);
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

int ctx_ls(const Arguments& args, Terminal& terminal) {
  return with_store(
      args, terminal, [&](const std::string&, ContextStore& store) -> Result<std::string> {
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
                      if (store.current == name) store.current.clear();
                      NARAD_TRY(save_contexts(path, store));
                      return std::string();
                    });
}

}  // namespace narad::cli
