#pragma once
// Saved connections (contexts), stored in contexts.json, and the rules that choose the connection
// for a command. All functions do blocking file I/O on the calling thread.
#include <map>
#include <string>
#include <vector>

#include "cmd/narad/parsing/parser.h"
#include "pkg/base/result.h"

namespace narad::cli {

struct Connection {
  std::string server;
  std::string user;
  std::string password;
  std::string ca_file = {};     // verifies an https:// server; empty uses the system's CAs
  bool login_withheld = false;  // the current context has a login, but for another server
  std::string cluster = {};     // equal in the contexts of one cluster; empty if unknown
  // From resolve_connection(): each server of the comma-separated address, including `server`.
  std::vector<std::string> listed = {};
};

// Returns whether two URLs have the same scheme, host, port and base path.
bool same_server(std::string_view a, std::string_view b);

struct ContextStore {
  std::string current;  // empty if no context is selected
  std::map<std::string, Connection> contexts;
};

// Returns $NARAD_CONFIG_DIR/contexts.json or, if that variable is unset, narad/contexts.json in the
// user's configuration directory.
Result<std::string> context_path();
// Returns an empty store if the file does not exist, and an error if it cannot be read or parsed.
Result<ContextStore> load_contexts(const std::string& path);
// Replaces the file atomically, with mode 0600. Creates a missing directory with mode 0700.
Result<void> save_contexts(const std::string& path, const ContextStore& store);

std::string encode_contexts(const ContextStore& store);
Result<ContextStore> decode_contexts(std::string_view text);

// Resolves each field separately, from the first source that sets it: the flag, the environment
// (NARAD_ADDR, NARAD_USER, NARAD_PASS, NARAD_CAFILE), then the context that --ctx names or else the
// current one. The default is http://127.0.0.1:7942 without credentials. A context's password is
// used only for that context's server. An unreadable contexts file is ignored. A `password` that is
// not empty replaces --password. If the address lists several servers, `server` is the first.
Connection resolve_connection(const Arguments& args, const std::string& password = {});

// Returns the other contexts of the cluster whose context gives the command its server, by name.
std::map<std::string, Connection> other_contexts(const Arguments& args);

// Fails if --ctx names no context, or if an environment variable would override its server or
// login.
Result<void> check_named_context(const Arguments& args);

// Fails if the connection would send a login without TLS to another machine, unless
// NARAD_SECURITY_ALLOW_PLAINTEXT_HTTP allows that.
Result<void> check_login_is_private(const Connection& connection);

}  // namespace narad::cli
