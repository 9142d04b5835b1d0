#include "cmd/narad/setup/cluster_directory.h"

#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <set>

#include "cmd/narad/common/file.h"
#include "internal/core/config/config.h"
#include "pkg/base/text.h"

namespace narad::cli::setup {
namespace {

constexpr std::size_t kStateFileBytesMax = 1 << 20;
constexpr std::string_view kUpdatePrefix = "update-";

bool is_taken(const std::string& path) {
  std::error_code ec;
  return std::filesystem::exists(std::filesystem::symlink_status(path, ec));
}

Result<std::set<std::uint32_t>> update_numbers(const std::string& out) {
  std::set<std::uint32_t> numbers;
  std::error_code ec;
  for (std::filesystem::directory_iterator at(out, ec), end; !ec && at != end; at.increment(ec)) {
    const std::string name = at->path().filename();
    if (!name.starts_with(kUpdatePrefix)) continue;
    if (const auto n = parse_number<std::uint32_t>(name.substr(kUpdatePrefix.size())))
      numbers.insert(*n);
  }
  if (ec) return Error::system(ec.value(), cat("list ", out));
  return numbers;
}

Result<std::string> stored_secret(const std::string& path, bool may_be_empty = false) {
  NARAD_TRY(const std::string text, read_whole(path, kStateFileBytesMax));
  if (may_be_empty && text.empty()) return text;
  return secret_in(text, path);
}

Result<void> create_private_directory(const std::string& path) {
  if (::mkdir(path.c_str(), 0700) == 0) return sync_parent_directory(path);
  const int failure = errno;
  if (failure == EEXIST) return ok();
  const std::string parent = std::filesystem::path(path).parent_path();
  if (failure != ENOENT || parent.empty() || is_taken(parent))
    return Error::system(failure, cat("create ", path));
  NARAD_TRY(create_private_directory(parent));
  return create_private_directory(path);
}

// An operator may have saved a password in the file of any run.
Result<ContextStore> newest_contexts(const std::vector<std::string>& runs) {
  std::string newest;
  auto newest_time = std::filesystem::file_time_type::min();
  for (const std::string& run : runs) {
    std::error_code ec;
    const auto time = std::filesystem::last_write_time(run + "/contexts.json", ec);
    if (ec || time < newest_time) continue;
    newest = run;
    newest_time = time;
  }
  return newest.empty() ? ContextStore() : load_contexts(newest + "/contexts.json");
}

// The margin allows for a directory that was copied without its file times.
std::string edited_after_latest(const std::vector<std::string>& runs) {
  std::error_code ec;
  const auto latest = std::filesystem::last_write_time(runs.back() + "/cluster.json", ec);
  for (const std::string& run : runs) {
    const auto time = std::filesystem::last_write_time(run + "/cluster.json", ec);
    if (!ec && time > latest + std::chrono::seconds(1)) return run + "/cluster.json";
  }
  return {};
}

// Each node got a bundle in the run that added it. The proxy's file names it even if that was moved
// away.
Result<void> check_ids(const Description& cluster, const std::vector<std::string>& runs) {
  for (const NodeDescription& node : cluster.nodes) {
    const auto has_it = [&](const std::string& run) {
      const auto proxy = read_whole(run + "/haproxy/haproxy.cfg", kStateFileBytesMax);
      return is_taken(cat(run, '/', node.id)) ||
             (proxy && proxy.value().find(cat("server ", node.id, ' ')) != std::string::npos);
    };
    if (std::ranges::any_of(runs, has_it)) continue;
    return bad_input(
        cat("no run has written a node ", node.id,
            ", and the id of a node cannot change: restore the file, and use --add and --remove"));
  }
  return ok();
}

}  // namespace

std::string secret_text(const std::string& secret) { return secret.empty() ? "" : secret + "\n"; }

Result<ClusterState> read_cluster_state(const std::string& out) {
  if (!is_taken(out + "/cluster.json") || !is_taken(out + "/ca.pem")) {
    return Error(
        Errc::not_found,
        cat(out,
            " has no cluster.json and ca.pem; give the --out of the first narad cluster init"));
  }
  std::vector<std::string> runs{out};
  NARAD_TRY(const auto numbers, update_numbers(out));
  for (const std::uint32_t number : numbers) {
    std::string update = update_directory(out, number);
    if (is_taken(update + "/cluster.json")) runs.push_back(std::move(update));
  }
  const std::string& latest = runs.back();
  NARAD_TRY(const std::string text, read_whole(latest + "/cluster.json", kStateFileBytesMax));
  auto description = decode_description(text);
  if (!description) return description.error().with_context(latest + "/cluster.json");
  if (auto known = check_ids(description.value(), runs); !known)
    return known.error().with_context(latest + "/cluster.json");
  ClusterState state{std::move(description).value()};
  state.edited_too_old = edited_after_latest(runs);
  NARAD_TRY(state.contexts, newest_contexts(runs));
  NARAD_TRY(state.authority.certificate, read_whole(out + "/ca.pem", kStateFileBytesMax));
  NARAD_TRY(state.authority.key, read_whole(out + "/ca.key", kStateFileBytesMax));
  NARAD_TRY(state.admin_password, stored_secret(out + "/admin-password"));
  NARAD_TRY(state.access_key_secret, stored_secret(out + "/access-key-secret"));
  NARAD_TRY(state.secret, stored_secret(latest + "/cluster-secret"));
  NARAD_TRY(state.previous_secret, stored_secret(latest + "/previous-cluster-secret", true));
  if (const std::string path = latest + "/prometheus-password"; is_taken(path)) {
    NARAD_TRY(state.prometheus_password, stored_secret(path));
  }
  return state;
}

Result<std::uint64_t> next_update(const std::string& out) {
  NARAD_TRY(const auto numbers, update_numbers(out));
  return numbers.empty() ? 1 : std::uint64_t{*numbers.rbegin()} + 1;
}

std::string update_directory(const std::string& out, std::uint64_t number) {
  return cat(out, '/', kUpdatePrefix, number);
}

Result<void> write_run(const std::string& directory, const ClusterState& state, bool first,
                       std::vector<NewFile> files) {
  files.push_back({"ca.pem", state.authority.certificate});
  if (first) {
    files.push_back({"ca.key", state.authority.key, true});
    files.push_back({"admin-password", secret_text(state.admin_password), true});
    files.push_back({"access-key-secret", secret_text(state.access_key_secret), true});
  }
  files.push_back({"cluster-secret", secret_text(state.secret), true});
  files.push_back({"previous-cluster-secret", secret_text(state.previous_secret), true});
  files.push_back({"prometheus-password", secret_text(state.prometheus_password), true});
  // This file comes last, because it marks the run as finished.
  files.push_back({"cluster.json", encode_description(state.description)});
  if (is_taken(directory + "/cluster.json")) {
    return Error(Errc::conflict,
                 cat(directory,
                     " already holds a cluster, and no file is ever replaced; choose another "
                     "--out, or change that cluster with --add or --renew"));
  }
  for (const NewFile& file : files) {
    const std::string top = cat(directory, '/', file.path.substr(0, file.path.find('/')));
    if (!is_taken(top)) continue;
    return Error(Errc::conflict,
                 cat(top, " exists, and no file is ever replaced; choose another --out"));
  }
  NARAD_TRY(create_private_directory(directory));
  for (const NewFile& file : files) {
    const std::string path = cat(directory, '/', file.path);
    NARAD_TRY(create_private_directory(path.substr(0, path.rfind('/'))));
    NARAD_TRY(create_file(path, file.content, {file.secret ? 0600u : 0644u}));
  }
  return ok();
}

Result<std::string> link_current(const std::string& out, std::uint64_t update) {
  const std::string link = out + "/current", temporary = out + "/.current";
  std::error_code ec;
  if (is_taken(link) && !std::filesystem::is_symlink(link, ec))
    return update == 0 ? out : update_directory(out, update);
  if (std::filesystem::is_symlink(temporary, ec)) std::filesystem::remove(temporary, ec);
  std::filesystem::create_directory_symlink(update == 0 ? "." : cat(kUpdatePrefix, update),
                                            temporary, ec);
  if (!ec) std::filesystem::rename(temporary, link, ec);
  if (ec) return Error::system(ec.value(), cat("create ", link));
  NARAD_TRY(sync_parent_directory(link));
  return link;
}

}  // namespace narad::cli::setup
