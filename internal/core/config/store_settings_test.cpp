// Tests of the object store's settings, and of the AWS variables that complete them.
#include "internal/core/config/store_settings.h"

#include <gmock/gmock.h>

namespace narad {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

struct StoreSettings : ::testing::Test {
  StoreSettings() {
    input.env = {{"NARAD_TIERING_STORE", "s3://bucket/prefix"},
                 {"AWS_ACCESS_KEY_ID", "hush-id"},
                 {"AWS_SECRET_ACCESS_KEY", "hush-key"},
                 {"AWS_SESSION_TOKEN", "hush-token"}};
  }
  objstore::Settings settings() const { return store_settings(load_config(input).value()); }
  std::string problem() const { return load_config(input).error().text(); }

  ConfigInput input;
};

TEST_F(StoreSettings, SeveralSources_NaradsOwnWinAndThenTheSpecificOnes) {
  input.env["AWS_DEFAULT_REGION"] = "third";
  input.env["AWS_ENDPOINT_URL"] = "https://third";
  EXPECT_EQ(settings().region + settings().endpoint, "thirdhttps://third");
  input.env["AWS_REGION"] = "second";
  input.env["AWS_ENDPOINT_URL_S3"] = "https://second";
  EXPECT_EQ(settings().region + settings().endpoint, "secondhttps://second");
  input.file_text = R"({"tiering":{"region":"first","endpoint":"https://first"}})";
  EXPECT_EQ(settings().region + settings().endpoint, "firsthttps://first");
}

TEST_F(StoreSettings, Credentials_ComeFromNaradsFileThenTheKeysThenTheSharedFile) {
  input.env["AWS_SHARED_CREDENTIALS_FILE"] = "/shared";
  input.env["AWS_PROFILE"] = "work";
  input.env["NARAD_TIERING_CREDENTIALS_FILE"] = "/own";
  objstore::Settings expected{.store = "s3://bucket/prefix",
                              .addressing = "auto",
                              .credentials_file = "/own",
                              .profile = "work"};
  EXPECT_EQ(settings(), expected);
  input.env.erase("NARAD_TIERING_CREDENTIALS_FILE");
  EXPECT_EQ(settings(), (objstore::Settings{.store = expected.store,
                                            .addressing = "auto",
                                            .access_key_id = "hush-id",
                                            .secret_access_key = "hush-key",
                                            .session_token = "hush-token"}));
  input.env["AWS_ACCESS_KEY_ID"] = input.env["AWS_SECRET_ACCESS_KEY"] = "";
  expected.credentials_file = "/shared";
  EXPECT_EQ(settings(), expected);
}

TEST_F(StoreSettings, StoreIsNotS3_TheAwsVariablesAreIgnored) {
  for (const char* name : {"AWS_REGION", "AWS_ENDPOINT_URL", "AWS_CA_BUNDLE", "AWS_PROFILE",
                           "AWS_SHARED_CREDENTIALS_FILE"}) {
    input.env[name] = "not valid";
  }
  for (const char* store : {"", "/mnt/store"}) {
    input.env["NARAD_TIERING_STORE"] = store;
    EXPECT_EQ(settings(), (objstore::Settings{.store = store, .addressing = "auto"}));
  }
  input.env["NARAD_TIERING_REGION"] = "eu-west-1";
  EXPECT_THAT(problem(), HasSubstr("tiering.region: applies only to an S3 store"));
}

TEST_F(StoreSettings, EndpointWithoutTls_IgnoresTheBundleButRefusesACaFile) {
  input.env["AWS_CA_BUNDLE"] = "/bundle.pem";
  EXPECT_EQ(load_config(input).value().tiering.ca_file, "/bundle.pem");
  input.env["NARAD_TIERING_ENDPOINT"] = "http://127.0.0.1:9000";
  EXPECT_EQ(load_config(input).value().tiering.ca_file, "");
  input.env["NARAD_TIERING_CA_FILE"] = "/ca.pem";
  EXPECT_THAT(problem(), HasSubstr("tiering.ca_file: the endpoint does not use TLS"));
}

TEST_F(StoreSettings, BadValue_IsNamedWithItsSourceAndWithoutASecret) {
  struct Case {
    const char *variable, *value, *expected;
  };
  const ConfigInput valid = input;
  for (const Case& c : std::initializer_list<Case>{
           {"NARAD_TIERING_STORE", "s3://id:hush@bucket", "tiering.store: "},
           {"AWS_ENDPOINT_URL", "https://id:hush@host", "tiering.endpoint: "},
           {"AWS_REGION", "eu west", "tiering.region: "},
           {"NARAD_TIERING_ADDRESSING", "dns", "tiering.addressing: "},
           {"AWS_SESSION_TOKEN", "hush\n", "line break"},
           {"AWS_SECRET_ACCESS_KEY", "", "no secret access key"}}) {
    input = valid;
    input.env[c.variable] = c.value;
    EXPECT_THAT(problem(), HasSubstr(c.expected));
    EXPECT_THAT(problem(), HasSubstr(c.variable));
    EXPECT_THAT(problem(), Not(HasSubstr("hush")));
  }
  input.env = {{"NARAD_TIERING_STORE", "s3://bucket"}};
  EXPECT_THAT(problem(), HasSubstr("an S3 store needs credentials"));
}

TEST_F(StoreSettings, Values_NameTheVariablesAndHideTheKeys) {
  input.env["AWS_REGION"] = "eu-west-1";
  std::vector<SettingValue> values;
  ASSERT_TRUE(load_config(input, &values));
  std::string text;
  for (const SettingValue& v : values) text += cat(v.path, ' ', v.source, ' ', v.value, '\n');
  EXPECT_THAT(text, HasSubstr("tiering.region AWS_REGION eu-west-1\n"));
  EXPECT_THAT(text, HasSubstr("AWS_SECRET_ACCESS_KEY (hidden)\n"));
  EXPECT_THAT(text, Not(HasSubstr("hush")));
}

}  // namespace
}  // namespace narad
