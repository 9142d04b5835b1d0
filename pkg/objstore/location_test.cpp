#include "pkg/objstore/location.h"

#include "pkg/objstore/credentials.h"
#include "pkg/objstore/test_stores.h"

namespace narad::objstore {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

std::string address_for(const Settings& settings) {
  const auto target = s3_target(settings);
  if (!target) return outcome(target);
  const S3Target& t = target.value();
  return cat(t.tls ? "tls " : "", t.host, ' ', t.port, ' ', t.authority, t.bucket_path, '/',
             t.prefix);
}

TEST(Location, Target_FollowsFromTheSettings) {
  EXPECT_EQ(address_for({.store = "s3://logs"}),
            "tls logs.s3.us-east-1.amazonaws.com 443 logs.s3.us-east-1.amazonaws.com/");
  EXPECT_EQ(address_for({.store = "s3://a.b/x/y/", .region = "cn-north-1"}),
            "tls s3.cn-north-1.amazonaws.com.cn 443 s3.cn-north-1.amazonaws.com.cn/a.b/x/y/");
  EXPECT_EQ(address_for({.store = "s3://logs", .region = "eusc-de-east-1"}),
            "tls logs.s3.eusc-de-east-1.amazonaws.eu 443 logs.s3.eusc-de-east-1.amazonaws.eu/");
  EXPECT_EQ(address_for({.store = "s3://logs/x", .endpoint = "http://s3:9000/"}),
            "s3 9000 s3:9000/logs/x/");
  EXPECT_EQ(
      address_for({.store = "s3://logs", .endpoint = "https://s3:443", .addressing = "virtual"}),
      "tls logs.s3 443 logs.s3/");
  EXPECT_EQ(address_for({.store = "s3://logs", .endpoint = "http://[::1]"}), "::1 80 [::1]/logs/");
  EXPECT_EQ(address_for({.store = "s3://logs", .endpoint = "https://[::1]:80"}),
            "tls ::1 80 [::1]:80/logs/");
}

TEST(Location, Directory_NeedsNoOtherSetting) {
  EXPECT_EQ(parse_location("/mnt/share/").value().directory, "/mnt/share");
  EXPECT_EQ(outcome(validate({.store = "/mnt/share"})), "ok");
}

TEST(Location, InvalidSettings_AreExplainedWithoutSecrets) {
  const std::pair<Settings, const char*> cases[] = {
      {{.store = "relative/path"}, "absolute directory"},
      {{.store = "/"}, "choose another directory"},
      {{.store = "s3://"}, "no valid bucket name"},
      {{.store = "s3://id:hunter2@logs"}, "no valid bucket name"},
      {{.store = "s3://logs/a/../b"}, "prefix is not valid"},
      {{.store = "s3://logs", .endpoint = "s3:9000"}, "no scheme"},
      {{.store = "s3://logs", .endpoint = "http://id:hunter2@s3"}, "a user name"},
      {{.store = "s3://logs", .endpoint = "http://s3/logs"}, "has a path"},
      {{.store = "s3://logs", .endpoint = "http://s3:65536"}, "the port"},
      {{.store = "s3://logs", .endpoint = "http://"}, "no valid host"},
      {{.store = "s3://logs", .region = "us east"}, "the region"},
      {{.store = "s3://logs", .addressing = "dns"}, "use auto, path or virtual"},
      {{.store = "s3://a.b", .addressing = "virtual"}, "wildcard certificate"},
      {{.store = "s3://A_b", .addressing = "virtual"}, "not a valid host name"},
      {{.store = "s3://logs", .endpoint = "http://127.0.0.1", .addressing = "virtual"},
       "an IP address"},
      {{.store = "s3://logs"}, "has no credentials"},
      {{.store = "s3://logs", .secret_access_key = "hunter2"}, "no access key id"},
      {{.store = "s3://logs", .access_key_id = "id", .secret_access_key = "hunter2\n"},
       "line break"},
  };
  for (const auto& [settings, cause] : cases) {
    EXPECT_THAT(outcome(validate(settings)),
                ::testing::AllOf(HasSubstr(cause), Not(HasSubstr("hunter2"))));
  }
}

TEST(Credentials, File_GivesTheChosenProfile) {
  const std::string_view text =
      "\xEF\xBB\xBF[default]\naws_access_key_id=A\naws_secret_access_key=B\naws_session_token=C==\n"
      "[ second ] ; a comment\r\n# another\r\n\r\nregion = x\r\n AWS_ACCESS_KEY_ID = D \r\n"
      "aws_secret_access_key\t=\tE#=\r\n[third]\nnonsense";
  EXPECT_EQ(parse_credentials(text, "default").value(), (Credentials{"A", "B", "C=="}));
  EXPECT_EQ(parse_credentials(text, "second").value(), (Credentials{"D", "E#=", ""}));
}

TEST(Credentials, InvalidFile_IsExplainedWithoutItsText) {
  const std::pair<const char*, const char*> cases[] = {
      {"aws_secret_access_key=hunter2", "no profile [default]"},
      {"[default]\nhunter2", "line 2 is malformed"},
      {"[default]\naws_access_key_id=hunter2", "no secret access key"},
      {"[default]\naws_access_key_id=hunter2 x\naws_secret_access_key=y", "invalid character"},
  };
  for (const auto& [text, cause] : cases) {
    EXPECT_THAT(outcome(parse_credentials(text, "default")),
                ::testing::AllOf(HasSubstr(cause), Not(HasSubstr("hunter2"))));
  }
}

}  // namespace
}  // namespace narad::objstore
