// `narad config install`: puts the bundle of a node in place.
#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <map>

#include "cmd/narad/common/file.h"
#include "cmd/narad/common/operator.h"
#include "cmd/narad/serve/config_check.h"
#include "cmd/narad/serve/node_settings.h"
#include "cmd/narad/setup/commands.h"
#include "cmd/narad/setup/config_merge.h"
#include "cmd/narad/setup/generated_files.h"
#include "cmd/narad/setup/install_rules.h"
#include "internal/storage/datadir/identity_file.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"

namespace narad::cli {
namespace setup {
namespace {

constexpr std::size_t kBundleFileBytesMax = 1 << 20;

struct BundleFile {
  const char* name;
  bool secret;
};
// In the order of installation. The previous secret is in place before the secret changes.
constexpr BundleFile kBundleFiles[] = {{"previous-cluster-secret", true},
                                       {"cluster-secret", true},
                                       {"admin-password", true},
                                       {"access-key-secret", true},
                                       {"ca.pem", false},
                                       {"node.key", true},
                                       {"node.pem", false},
                                       {"update", false}};

struct ServiceUser {
  uid_t uid;
  gid_t gid;
};

struct Installation {
  std::string bundle;
  std::string root;  // without a final slash, so empty for the machine's own
  ServiceUser user{};
  std::map<std::string, std::string> files;
  std::string config_text;  // of the bundle, as it was written
  Config config;            // of the bundle, with the paths that it will have
  bool keeps_config = false;
  std::optional<MergedConfig> merged;  // if the node's own configuration is kept
  SharedFiles installed, offered;

  std::string directory() const { return cat(root, kConfigDirectory); }
  std::string config_path() const { return directory() + "/narad.json"; }
  // The configuration of the installed bundle, from which the operator's changes are told.
  std::string former_path() const { return directory() + "/narad.json.bundle"; }
  // Returns the bundle's configuration, with the bundle's files in `files_directory`.
  std::string config_with(const std::string& files_directory) const {
    std::vector<PathChange> changes;
    for (const BundleFile& file : kBundleFiles) {
      changes.push_back(
          {cat(kConfigDirectory, '/', file.name), cat(files_directory, '/', file.name)});
    }
    for (const std::string_view path : {kConfigDirectory, kDataDirectory, kLogDirectory}) {
      changes.push_back({std::string(path), cat(root, path)});
    }
    return with_paths(config_text, changes);
  }
};

// A static binary cannot use the name service switch. systemd-sysusers writes to this file.
Result<ServiceUser> find_service_user(const std::string& name) {
  const std::unique_ptr<std::FILE, int (*)(std::FILE*)> file(std::fopen("/etc/passwd", "re"),
                                                             std::fclose);
  if (!file) return Error::system(errno, "read /etc/passwd");
  while (const passwd* entry = ::fgetpwent(file.get())) {
    if (name == entry->pw_name) return ServiceUser{entry->pw_uid, entry->pw_gid};
  }
  return refuse(
      cat("/etc/passwd has no user ", name,
          "; install Narad's package first, or name the user that runs the node with --user"));
}

// Returns "" if the file does not exist.
Result<std::string> read_if_present(const std::string& path) {
  auto text = read_whole(path, kBundleFileBytesMax);
  if (!text && text.error().os_errno() == ENOENT) return std::string();
  return text;
}

// A file that is missing or damaged holds nothing that the bundle must match.
Result<SharedFiles> shared_files_in(const std::string& directory) {
  SharedFiles files;
  NARAD_TRY(files.ca, read_if_present(directory + "/ca.pem"));
  for (const auto& [name, secret] : {std::pair("/cluster-secret", &files.secret),
                                     std::pair("/previous-cluster-secret", &files.previous_secret),
                                     std::pair("/access-key-secret", &files.access_key_secret)}) {
    NARAD_TRY(const std::string text, read_if_present(directory + name));
    if (const auto line = secret_in(text, name)) *secret = line.value();
  }
  NARAD_TRY(const std::string update, read_if_present(directory + "/update"));
  files.update =
      parse_number<std::uint32_t>(update.substr(0, update.find_first_of("\r\n"))).value_or(0);
  return files;
}

// Loads a configuration as if the bundle's files were installed already.
Result<Config> load_with_bundle(const Installation& in, std::string text, std::string name) {
  ConfigInput input = SettingSources().input;
  input.file_text = std::move(text);
  input.file_name = std::move(name);
  input.read_file = [&in, read = input.read_file](const std::string& path) -> Result<std::string> {
    for (const auto& [file, content] : in.files) {
      if (path == cat(in.directory(), '/', file)) return content;
    }
    return read(path);
  };
  return load_config(input);
}

Result<void> read_bundle(Installation& in) {
  const std::string path = in.bundle + "/narad.json";
  auto text = read_whole(path, kBundleFileBytesMax);
  if (!text) {
    return refuse(cat(
        text.error().text(),
        "; a bundle is the directory that narad cluster init wrote for one node, such as prod/n1"));
  }
  in.config_text = std::move(text).value();
  for (const BundleFile& file : kBundleFiles) {
    NARAD_TRY(in.files[file.name], read_whole(cat(in.bundle, '/', file.name), kBundleFileBytesMax));
  }
  NARAD_TRY(in.config, load_with_bundle(in, in.config_with(in.directory()), path));
  NARAD_TRY(const Config in_place, load_with_bundle(in, in.config_with(in.bundle), path));
  const std::vector<std::string> problems = config_problems(in_place);
  if (problems.empty()) return ok();
  return refuse(cat("the bundle cannot work on this machine: ", joined(problems, "; ")));
}

Result<void> merge_with_own(Installation& in, const std::string& own) {
  NARAD_TRY(const std::string former, read_if_present(in.former_path()));
  auto merged = merge_config(own, former.empty() ? std::nullopt : std::optional(former),
                             in.config_with(in.directory()));
  const auto config =
      merged ? load_with_bundle(in, merged.value().text, in.config_path()) : merged.error();
  if (!config) {
    return refuse(cat("the bundle's settings do not fit the node's own: ", config.error().text(),
                      ". To replace the file, give --replace-config"));
  }
  in.config = config.value();
  in.merged = std::move(merged).value();
  return ok();
}

// Decides what becomes of the node's narad.json. One without peers is taken for the package's.
Result<void> examine_config(Installation& in, bool replace) {
  NARAD_TRY(const std::string text, read_if_present(in.config_path()));
  in.config_text = with_rollback_settings(std::move(in.config_text), text);
  in.keeps_config = text == in.config_with(in.directory());
  if (text.empty() || in.keeps_config) return ok();
  if (!replace) {
    const auto installed = load_with_bundle(in, text, in.config_path());
    in.keeps_config = !installed || !installed.value().cluster.peers.empty();
    if (in.keeps_config) {
      const std::string why =
          installed ? why_not_kept(installed.value(), in.config) : installed.error().text();
      if (!why.empty()) {
        return refuse(cat("cannot keep ", in.config_path(), ": ", why,
                          ". To replace the file, give --replace-config"));
      }
      return merge_with_own(in, text);
    }
  }
  return ok();
}

Result<void> check_against_node(const Installation& in) {
  if (const std::string why = why_cut_off(in.installed, in.offered); !why.empty()) {
    return refuse(cat(in.bundle, " is refused: ", why, ". To install it anyway, give --force"));
  }
  if (in.keeps_config) return ok();
  const std::string& data = in.config.storage.data_dir;
  NARAD_TRY(const std::string stored, read_if_present(data + "/node.json"));
  const auto identity = datadir::decode_identity(as_bytes(stored));
  const std::string why = identity ? why_other_data(identity.value(), in.config) : "";
  if (why.empty()) return ok();
  return refuse(cat("cannot use ", data, ": ", why,
                    ". If its data does not matter, stop the node and empty that directory"));
}

// Creates the missing directories of `path`. The last one gets `access`; an existing one is kept.
Result<void> create_missing_directory(const std::filesystem::path& path, FileAccess access) {
  std::error_code ec;
  if (std::filesystem::exists(path, ec)) return ok();
  NARAD_TRY(create_missing_directory(path.parent_path(), {0755}));
  if (::mkdir(path.c_str(), 0700) != 0 || ::chown(path.c_str(), access.owner, access.group) != 0 ||
      ::chmod(path.c_str(), access.mode) != 0) {
    return Error::system(errno, cat("create ", path.string()));
  }
  return sync_parent_directory(path);
}

// Copies a file that is about to be replaced to PATH.old-N, and tells the user.
Result<void> save_former(const std::string& path, FileAccess access, Terminal& terminal) {
  NARAD_TRY(const std::string text, read_if_present(path));
  if (text.empty()) return ok();
  std::string saved;
  std::error_code ec;
  for (int n = 1; saved.empty() || std::filesystem::exists(saved, ec); ++n)
    saved = cat(path, ".old-", n);
  NARAD_TRY(create_file(saved, text, access));
  print_out(terminal,
            cat("The former ", path.substr(path.rfind('/') + 1), " is now ", saved, ".\n"));
  return ok();
}

Result<void> write_installation(const Installation& in, Terminal& terminal) {
  NARAD_TRY(create_missing_directory(in.directory(), {0755}));
  if (!in.root.empty()) {
    NARAD_TRY(
        create_missing_directory(cat(in.root, kDataDirectory), {0700, in.user.uid, in.user.gid}));
    NARAD_TRY(
        create_missing_directory(cat(in.root, kLogDirectory), {0750, in.user.uid, in.user.gid}));
  }
  // The service can read its secrets, but not change them.
  const FileAccess secret =
      in.user.uid == ::geteuid() ? FileAccess{0600} : FileAccess{0640, ::geteuid(), in.user.gid};
  // What --force replaces may exist nowhere else.
  const bool forced = !why_cut_off(in.installed, in.offered).empty();
  for (const BundleFile& file : kBundleFiles) {
    const std::string path = cat(in.directory(), '/', file.name);
    NARAD_TRY(const std::string former, read_if_present(path));
    if (forced && former != in.files.at(file.name)) {
      NARAD_TRY(save_former(path, secret, terminal));
    }
    NARAD_TRY(replace_file(path, in.files.at(file.name), file.secret ? secret : FileAccess{0644}));
  }
  const std::string offered = in.config_with(in.directory());
  if (!in.keeps_config || (in.merged && !in.merged->changed.empty())) {
    if (!in.merged) {
      NARAD_TRY(save_former(in.config_path(), secret, terminal));
    }
    NARAD_TRY(replace_file(in.config_path(), in.merged ? in.merged->text : offered, {0644}));
  }
  // This comes last, so that an interrupted installation applies its changes when it is repeated.
  return replace_file(in.former_path(), offered, {0644});
}

// Says what has changed, and what a running node needs in order to use it.
std::string next_step(const Installation& in, bool new_certificate) {
  if (in.installed.ca.empty()) return "Start the node.\n";
  std::string text;
  std::vector<std::string> restart_for;
  bool reload = new_certificate;
  if (in.merged && !in.merged->changed.empty())
    text += cat("Changed in narad.json: ", joined(in.merged->changed), ".\n");
  if (in.merged && !in.merged->kept.empty()) {
    text += cat("The node's own values were kept for ", joined(in.merged->kept),
                ". --replace-config installs the bundle's.\n");
  }
  for (const std::string& key : in.merged ? in.merged->changed : std::vector<std::string>()) {
    reload = reload || key == "log.level";
    if (key != "log.level" && !is_only_for_joining(key)) restart_for.push_back(key);
  }
  if (!in.keeps_config) restart_for.emplace_back("the new narad.json");
  if (in.installed.secret != in.offered.secret ||
      in.installed.previous_secret != in.offered.previous_secret ||
      in.installed.access_key_secret != in.offered.access_key_secret) {
    restart_for.emplace_back("the secrets");
  }
  if (!restart_for.empty())
    return cat(text, "A running node needs a restart for ", joined(restart_for), ".\n");
  return cat(text, reload ? "A running node needs a reload.\n"
                          : "This changes nothing for a running node.\n");
}

Result<void> prepare_installation(Installation& in, const Arguments& args) {
  in.bundle = args.operand(0);
  if (args.given("root")) {
    in.root = std::filesystem::absolute(args.text("root")).lexically_normal();
    if (in.root.ends_with('/')) in.root.pop_back();
  }
  in.user = {::geteuid(), ::getegid()};
  if (args.given("user") || in.root.empty()) {
    NARAD_TRY(in.user, find_service_user(args.given("user") ? args.text("user") : "narad"));
  }
  if (::geteuid() != 0 && in.user.uid != ::geteuid()) {
    return refuse("only root can install files for another user; run this with sudo");
  }
  NARAD_TRY(read_bundle(in));
  NARAD_TRY(in.installed, shared_files_in(in.directory()));
  NARAD_TRY(in.offered, shared_files_in(in.bundle));
  NARAD_TRY(examine_config(in, args.flag("replace-config")));
  return args.flag("force") ? ok() : check_against_node(in);
}

int config_install(const Arguments& args, Terminal& terminal) {
  if (args.operand(0).empty() || (args.given("root") && args.text("root").empty())) {
    complain(terminal, "BUNDLE and --root must not be empty; see narad help config install");
    return kUsage;
  }
  Installation in;
  if (const auto prepared = prepare_installation(in, args); !prepared) {
    complain(terminal, prepared.error().text());
    complain(terminal, "nothing was changed");
    return kRefused;
  }
  const auto certificate = read_if_present(in.directory() + "/node.pem");
  const bool new_certificate = !certificate || certificate.value() != in.files["node.pem"];
  if (const auto written = write_installation(in, terminal); !written) {
    complain(terminal, cat(written.error().text(), "; correct that, and install the bundle again"));
    return kRefused;
  }
  const std::uint32_t update = in.offered.update;
  print_out(
      terminal,
      cat("Installed the ", update == 0 ? "first " : "", "bundle of ", in.config.cluster.node_id,
          update == 0 ? "" : cat(" from update-", update), " in ", in.directory(), ".\n"));
  print_out(terminal, next_step(in, new_certificate));
  return check_config_file(in.config_path(), terminal);
}

}  // namespace
}  // namespace setup

CommandSpec config_install_command() {
  using enum FlagKind;
  return {
      .name = "install",
      .operands = "BUNDLE",
      .operands_min = 1,
      .operands_max = 1,
      .summary = "Install the bundle that narad cluster init wrote for this node",
      .details =
          "Run it as root. It checks the bundle, copies its files to /etc/narad, and then runs "
          "narad config check. Only root and the node's user can read the secrets. A running node "
          "loads new certificates on SIGHUP, and a new cluster secret when it restarts.\n\n"
          "A narad.json that already configures this node as a member of a cluster is kept, with "
          "your changes and comments. It gets the settings that have changed since the last "
          "bundle, unless you have changed them too. The command says whether a running node needs "
          "a reload or a restart. A file without peers, such as the package's, is replaced, and "
          "saved as "
          "narad.json.old-N.\n\n"
          "The command refuses a bundle that belongs to another cluster or node, is older than the "
          "installed one, or does not accept the node's current cluster secret. It also refuses if "
          "the data directory belongs to a node that has run alone. --force installs the bundle "
          "anyway, and saves the replaced files as NAME.old-N.",
      .flags =
          {{"root", 0, text, "", "DIR",
            "put etc/narad, var/lib/narad and var/log/narad under this directory"},
           {"user", 0, text, "", "NAME",
            "system user that runs the node (default: narad, or with --root the current user)"},
           {"replace-config", 0, boolean, "false", "", "always replace narad.json"},
           {"force", 0, boolean, "false", "",
            "do not compare the bundle with the node's CA, secrets and data directory"}},
      .exit_style = ExitCodeStyle::operators,
      .run = setup::config_install};
}

}  // namespace narad::cli
