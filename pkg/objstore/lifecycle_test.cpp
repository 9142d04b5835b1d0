#include "pkg/objstore/lifecycle.h"

#include <gtest/gtest.h>

#include "pkg/base/text.h"
#include "pkg/objstore/s3_responses.h"

namespace narad::objstore {
namespace {

constexpr std::string_view kAfterAWeek = "<Expiration><Days>7</Days></Expiration>";

// Returns a configuration with the rule "r", for a store with the prefix "p/".
Lifecycle with_rule(std::string_view content) {
  return {parse_lifecycle(cat("<LifecycleConfiguration><Rule><ID>r</ID>", content,
                              "</Rule></LifecycleConfiguration>"),
                          "p/")
              .value()};
}

std::string expiry_text(const Lifecycle& lifecycle, const std::vector<Expiry>& announced = {}) {
  const auto expiry = lifecycle.expiry_of({"ab", 10}, UnixMillis(0), announced);
  return expiry ? expiry->text() : "";
}

TEST(Lifecycle, Rule_AppliesOnlyToTheObjectsThatItSelects) {
  for (const char* selecting :
       {"", "<Filter/>", "<Prefix>p</Prefix>", "<Filter><Prefix>p/a</Prefix></Filter>",
        "<Filter><ObjectSizeGreaterThan>9</ObjectSizeGreaterThan></Filter>"}) {
    EXPECT_EQ(expiry_text(with_rule(cat(selecting, kAfterAWeek))),
              "the bucket's lifecycle rule \"r\" will delete it on 1970-01-08")
        << selecting;
  }
  for (const char* sparing :
       {"<Status>Disabled</Status>", "<Prefix>a</Prefix>", "<Filter><Prefix>p/b</Prefix></Filter>",
        "<Filter><And><Tag><Key>k</Key></Tag><Prefix>p</Prefix></And></Filter>",
        "<Filter><ObjectSizeLessThan>10</ObjectSizeLessThan></Filter>"}) {
    EXPECT_EQ(expiry_text(with_rule(cat(sparing, kAfterAWeek))), "") << sparing;
  }
}

TEST(Lifecycle, Transition_CountsOnlyIfItArchives) {
  const auto to = [](std::string_view storage_class) {
    return expiry_text(
        with_rule(cat("<Transition><Date>2030-01-02T00:00:00.000Z</Date><StorageClass>",
                      storage_class, "</StorageClass></Transition>")));
  };
  EXPECT_EQ(to("GLACIER_IR"), "");
  EXPECT_EQ(to("DEEP_ARCHIVE"), "the bucket's lifecycle rule \"r\" will archive it on 2030-01-02");
}

TEST(Lifecycle, TransitionToAnUnknownClass_IsADoubtUntilItIsAcknowledged) {
  const auto to = [](std::string_view storage_class) {
    return with_rule(cat("<Transition><Days>1</Days><StorageClass>", storage_class,
                         "</StorageClass></Transition>"));
  };
  const auto doubt = [](const Lifecycle& lifecycle) {
    return lifecycle.doubt_of({"key", 1}, UnixMillis(0), {});
  };
  EXPECT_FALSE(doubt(to("STANDARD_IA")));
  EXPECT_FALSE(doubt(to("GLACIER")));
  EXPECT_TRUE(doubt(to("INTELLIGENT_TIERING")));
  Lifecycle lifecycle = to("OFFSITE");
  EXPECT_EQ(expiry_text(lifecycle), "");
  EXPECT_EQ(doubt(lifecycle).value().text(),
            "the bucket's lifecycle rule \"r\" will move it on 1970-01-02 to the storage class "
            "\"OFFSITE\", which is not known to stay readable");
  lifecycle.ignored = {"OFFSITE"};
  EXPECT_FALSE(doubt(lifecycle));
}

TEST(Lifecycle, Announcement_CountsUnlessItsRuleIsHarmlessOrIgnored) {
  Lifecycle lifecycle = with_rule(
      "<NoncurrentVersionExpiration><NoncurrentDays>7</NoncurrentDays></"
      "NoncurrentVersionExpiration><Expiration><ExpiredObjectDeleteMarker>true</"
      "ExpiredObjectDeleteMarker></Expiration>");
  EXPECT_EQ(expiry_text(lifecycle, {{UnixMillis(1), "r"}}), "");
  EXPECT_NE(expiry_text(lifecycle, {{UnixMillis(1), "new"}}), "");
  lifecycle.ignored = {"new"};
  EXPECT_EQ(expiry_text(lifecycle, {{UnixMillis(1), "new"}}), "");
  EXPECT_EQ(expiry_text(lifecycle, {{UnixMillis(1), "new"}, archived_as("GLACIER")}),
            "it is archived as \"GLACIER\"");
}

}  // namespace
}  // namespace narad::objstore
