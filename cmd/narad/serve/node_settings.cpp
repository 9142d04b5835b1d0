#include "cmd/narad/serve/node_settings.h"

#include <unistd.h>

#include "cmd/narad/common/file.h"
#include "cmd/narad/common/passwords.h"

namespace narad::cli {
namespace {

constexpr std::size_t kConfigBytesMax = 1 << 20;

std::map<std::string, std::string> node_variables() {
  std::map<std::string, std::string> variables;
  for (char** v = environ; v != nullptr && *v != nullptr; ++v) {
    std::string_view text = *v;
    std::size_t equals = text.find('=');
    const bool wanted = text.starts_with("NARAD_") || text.starts_with("AWS_");
    if (!wanted || equals == std::string_view::npos) continue;
    variables.emplace(text.substr(0, equals), text.substr(equals + 1));
  }
  return variables;
}

}  // namespace

SettingSources::SettingSources() {
  input.env = node_variables();
  input.read_file = [](const std::string& path) { return read_whole(path, kSecretFileBytesMax); };
}

Result<Config> SettingSources::load(std::vector<SettingValue>* values) const {
  ConfigInput all = input;
  if (!config_path.empty()) {
    auto text = read_whole(config_path, kConfigBytesMax);
    if (!text) return text.error().with_context("config");
    all.file_text = std::move(text).value();
    all.file_name = config_path;
  }
  return load_config(all, values);
}

bool is_only_for_joining(std::string_view setting) {
  return setting.starts_with("cluster.peers") || setting == "cluster.initial_members" ||
         setting == "cluster.advertise_addr" || setting == "cluster.upgrade_without";
}

std::vector<std::string> changes_that_need_a_restart(const Config& running, const Config& fresh) {
  std::vector<std::string> names;
  const std::vector<SettingInfo> before = describe_settings(running),
                                 after = describe_settings(fresh);
  for (std::size_t i = 0; i < before.size(); ++i) {
    const std::string &name = before[i].path, &was = before[i].default_value,
                      &is = after[i].default_value;
    // A reload replaces certificates, but turns no TLS on or off.
    const bool certificate = name.find("tls_") != name.npos;
    if (was != is && !is_only_for_joining(name) && name != "log.level" &&
        name != "tiering.ca_file" && (!certificate || was.empty() || is.empty()))
      names.push_back(name);
  }
  if (running.cluster.secret != fresh.cluster.secret) names.emplace_back("the cluster secret");
  if (running.cluster.previous_secret != fresh.cluster.previous_secret)
    names.emplace_back("the previous cluster secret");
  if (running.security.access_key_secret != fresh.security.access_key_secret)
    names.emplace_back("the master secret of access keys");
  return names;
}

}  // namespace narad::cli
