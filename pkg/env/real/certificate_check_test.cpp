#include "pkg/env/real/certificate_check.h"

#include <fstream>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include "pkg/base/text.h"
#include "pkg/base/words.h"
#include "pkg/env/real/test_certificates.h"

namespace narad {
namespace {

class CertificateCheck : public ::testing::Test {
 protected:
  using Ca = testing::CertificateAuthority;

  // Returns a new file with the contents of `files`.
  std::string concatenated(const std::vector<std::string>& files) {
    const std::string path = cat(root.ca_file(), ".", ++files_);
    std::ofstream out(path);
    for (const std::string& file : files) out << std::ifstream(file).rdbuf();
    return path;
  }
  // Loads a certificate for clients, followed by the certificates of `chain`.
  LoadedTls https(const TlsFiles& issued, const std::vector<const Ca*>& chain = {}) {
    std::vector<std::string> files{issued.cert_file};
    for (const Ca* ca : chain) files.push_back(ca->ca_file());
    return LoadedTls::load({concatenated(files), issued.key_file, ""}).value();
  }
  LoadedTls named(const std::string& names) { return https(root.issue("web", 3600, names)); }
  // Loads a certificate for a node that trusts `cas`.
  LoadedTls node(const TlsFiles& issued, const std::vector<const Ca*>& cas) {
    std::vector<std::string> files;
    for (const Ca* ca : cas) files.push_back(ca->ca_file());
    return LoadedTls::load({issued.cert_file, issued.key_file, concatenated(files)}).value();
  }
  static std::string verdict(const LoadedTls& tls) {
    const auto checked = check_certificate(tls);
    return checked ? "usable" : checked.error().text();
  }
  static std::string verdict(const LoadedTls& current, const LoadedTls& fresh) {
    const auto checked = check_renewal(current, fresh);
    return checked ? cat("accepted", joined(checked.value())) : checked.error().text();
  }
  static auto says(const char* text) { return ::testing::HasSubstr(text); }
  static auto warns(const char* text) {
    return ::testing::AllOf(::testing::StartsWith("accepted"), says(text));
  }

  Ca root{"root"}, other{"other"}, issuing{"issuing", &root}, lapsed{"lapsed", &root, -60};

 private:
  int files_ = 0;
};

TEST_F(CertificateCheck, FaultOfTheCertificateItself_IsFoundForBothUses) {
  const std::vector<std::pair<TlsFiles, const char*>> cases = {
      {root.issue("good"), "usable"},
      {root.issue("both", 3600, {}, {.usage = "serverAuth,clientAuth"}), "usable"},
      {root.issue("old", -60), "it has expired"},
      {root.issue("early", 7200, {}, {.valid_in_seconds = 3600}), "it is not valid yet"},
      {root.issue("client", 3600, {}, {.usage = "clientAuth"}), "must allow serverAuth"},
      {root.issue("curve", 3600, {}, {.curve = "secp256k1"}), "a trial handshake failed"}};
  for (const auto& [files, text] : cases) {
    EXPECT_THAT(verdict(https(files)), says(text));
    EXPECT_THAT(verdict(node(files, {&root})), says(text));
  }
}

TEST_F(CertificateCheck, ServerOnlyCertificate_ServesClientsButNotNodes) {
  const TlsFiles files = root.issue("n1", 3600, {}, {.usage = "serverAuth"});
  EXPECT_EQ(verdict(https(files)), "usable");
  EXPECT_THAT(verdict(node(files, {&root})), says("must allow clientAuth"));
}

TEST_F(CertificateCheck, CaFileRejectsTheNodeItself_IsFound) {
  EXPECT_THAT(verdict(node(other.issue("n1"), {&root})), says("CN=n1 was issued by CN=other"));
  EXPECT_THAT(verdict(node(issuing.issue("n1"), {&root})), says("was issued by CN=issuing"));
  EXPECT_THAT(verdict(node(lapsed.issue("n1"), {&lapsed})), says("the CA CN=lapsed has expired"));
  EXPECT_EQ(verdict(node(root.issue("n1"), {&lapsed, &root})), "usable");
}

TEST_F(CertificateCheck, ChainForClients_MustLeadFromTheCertificateAndBeValid) {
  const TlsFiles files = issuing.issue("web");
  EXPECT_EQ(verdict(https(files, {&issuing})), "usable");
  EXPECT_EQ(verdict(https(files, {&root, &issuing})), "usable");
  EXPECT_THAT(verdict(https(files, {&root})), says("its chain is broken"));
  EXPECT_THAT(verdict(https(lapsed.issue("web"), {&lapsed})), says("the CA CN=lapsed has expired"));
  const LoadedTls current = https(files, {&issuing});
  EXPECT_THAT(verdict(current, https(files)),
              says("lacks the intermediate certificate CN=issuing"));
  const TlsFiles direct = root.issue("web");
  EXPECT_EQ(verdict(https(direct, {&root}), https(direct)), "accepted");
}

TEST_F(CertificateCheck, RenewalForClients_MustKeepOneName) {
  const LoadedTls current = named("DNS:a.example.test,IP:127.0.0.1");
  EXPECT_EQ(verdict(current, named("DNS:*.example.test,IP:127.0.0.1,IP:::1")), "accepted");
  EXPECT_THAT(verdict(current, named("DNS:a.example.test")),
              warns("no longer valid for 127.0.0.1"));
  EXPECT_THAT(verdict(named("DNS:*.example.test"), current), warns("no longer valid"));
  EXPECT_THAT(verdict(current, named("DNS:b.example.test")), says("none of the names"));
  EXPECT_THAT(verdict(current, named("")), says("none of the names"));
  const LoadedTls expired = https(root.issue("web", -60, "DNS:c.example.test"));
  EXPECT_THAT(verdict(expired, current), warns("no longer valid"));
  EXPECT_THAT(verdict(current, expired), says("it has expired"));
}

TEST_F(CertificateCheck, CaRotationInThreeSteps_IsAcceptedWithoutWarnings) {
  const TlsFiles before = root.issue("n1"), after = other.issue("n1");
  const std::vector<LoadedTls> steps = {node(before, {&root}), node(before, {&root, &other}),
                                        node(after, {&root, &other}), node(after, {&other})};
  for (std::size_t i = 1; i < steps.size(); ++i)
    EXPECT_EQ(verdict(steps[i - 1], steps[i]), "accepted");
}

TEST_F(CertificateCheck, CaChangedInOneStep_IsAcceptedWithWarnings) {
  const TlsFiles before = root.issue("n1"), after = other.issue("n1");
  const std::string text = verdict(node(before, {&root}), node(after, {&other}));
  EXPECT_THAT(text, warns("nodes that have the previous CA file reject"));
  EXPECT_THAT(text, warns("rejects nodes whose certificates are from the previous CA"));
  EXPECT_THAT(verdict(https(before), https(after)), warns("now comes from the CA CN=other"));
}

TEST_F(CertificateCheck, NamesThatCannotMatchTheListener_GetAWarning) {
  EXPECT_THAT(name_warning(named(""), ""), says("no subject alternative name"));
  EXPECT_THAT(name_warning(named("IP:10.0.0.1"), "10.0.0.2"), says("listens on 10.0.0.2"));
  EXPECT_EQ(name_warning(named("IP:10.0.0.1"), ""), "");
  EXPECT_EQ(name_warning(named("IP:127.0.0.1"), "localhost"), "");
  EXPECT_EQ(name_warning(named("DNS:a.example.test"), "10.0.0.2"), "");
}

TEST_F(CertificateCheck, Ends_AreThoseOfTheCertificateAndThenOfEveryCa) {
  const auto ends = certificate_ends(*node(root.issue("n1", 86'400), {&root, &lapsed}).context);
  ASSERT_EQ(ends.size(), 3u);
  EXPECT_EQ(cat(ends[0].subject, ends[1].subject, ends[2].subject), "CN=n1CN=lapsedCN=root");
  EXPECT_GE(ends[0].expires.value() - ends[2].expires.value(), (86'400 - 3600) * 1000);
  EXPECT_EQ(certificate_ends(*https(issuing.issue("web"), {&issuing}).context).at(1).subject,
            "CN=issuing");
  EXPECT_EQ(certificate_ends(*named("").context).size(), 1u);
}

}  // namespace
}  // namespace narad
