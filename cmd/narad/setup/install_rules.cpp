#include "cmd/narad/setup/install_rules.h"

#include <tuple>

#include "pkg/base/text.h"

namespace narad::cli::setup {

std::string why_cut_off(const SharedFiles& installed, const SharedFiles& bundle) {
  // While the CA is being changed, one of the two files has a further certificate.
  if (installed.ca.find(bundle.ca) == std::string::npos &&
      bundle.ca.find(installed.ca) == std::string::npos) {
    return "it has another CA than this node, so it may be another cluster's. If you use your own "
           "CA, first copy this node's ca.pem, node.pem and node.key into the bundle";
  }
  if (!installed.access_key_secret.empty() &&
      installed.access_key_secret != bundle.access_key_secret) {
    return "it has another access-key-secret than this node, so no access key would work here";
  }
  if (bundle.update < installed.update) {
    return cat("it is older than the installed bundle, which came from update-", installed.update);
  }
  if (!installed.secret.empty() && installed.secret != bundle.secret &&
      installed.secret != bundle.previous_secret) {
    return "it does not accept this node's cluster secret, so the bundle of --rotate-secret must "
           "be installed first";
  }
  return "";
}

std::string why_other_data(const datadir::Identity& stored, const Config& bundle) {
  if (stored.cluster_id != 0 && !stored.joined && stored.bootstrap_members.size() <= 1 &&
      stored.former_clusters.empty()) {
    return "a node has run alone there, so it has a cluster of its own";
  }
  if (stored.node_id == bundle.cluster.node_id) return "";
  return cat("it belongs to node ", stored.node_id, ", and the bundle is for ",
             bundle.cluster.node_id);
}

std::string why_not_kept(const Config& installed, const Config& bundle) {
  const Config::Cluster &is = installed.cluster, &wanted = bundle.cluster;
  if (is.node_id != wanted.node_id) {
    return cat("it configures node ", is.node_id, ", and the bundle is for ", wanted.node_id,
               ". Install the bundle of ", is.node_id);
  }
  for (const auto& [setting, path, expected] :
       {std::tuple("cluster.secret_file", is.secret_file, wanted.secret_file),
        std::tuple("cluster.previous_secret_file", is.previous_secret_file,
                   wanted.previous_secret_file),
        std::tuple("security.cluster_tls_cert_file", installed.security.cluster_tls_cert_file,
                   bundle.security.cluster_tls_cert_file)}) {
    if (path != expected) return cat("its ", setting, " is not ", expected);
  }
  return "";
}

}  // namespace narad::cli::setup
