#include "pkg/reasons/reasons.h"

#include <gtest/gtest.h>

#include "pkg/reasons/from_text.h"

namespace narad::reasons {
namespace {

Error plain() { return {Errc::conflict, "no"}; }

TEST(ReasonList, ListedReasons_AreSentAndLocalOnesAreNot) {
  const Error error =
      plain().with_reason(kLevelRising).with_reason({"local"}).with_reason(kFeatureLevel, 10);
  EXPECT_EQ(encode(error), "feature_level=10, level_rising");
  EXPECT_EQ(encode(decode(plain(), encode(error))), encode(error));
  EXPECT_EQ(encode(plain()), "");
}

TEST(ReasonList, UnknownOrMalformedItems_AreIgnored) {
  EXPECT_EQ(encode(decode(plain(), " ,later=1,record=x,=,, data_missing=,record=2 ")),
            "record, data_missing");
  EXPECT_FALSE(decode(plain(), kNoSuchRoute.name).has(kNoSuchRoute));
}

TEST(ReasonFromText, RefusalOfARouter_NeedsBothItsStatusAndItsText) {
  EXPECT_TRUE(from_router_response(plain(), 404, "404 page not found").has(kNoSuchRoute));
  EXPECT_TRUE(from_router_response(plain(), 405, "Method Not Allowed").has(kNoSuchRoute));
  EXPECT_FALSE(from_router_response(plain(), 404, "message not found").has(kNoSuchRoute));
  EXPECT_FALSE(from_router_response(plain(), 400, "404 page not found").has(kNoSuchRoute));
}

TEST(ReasonFromText, ResultOfAnAck_NamesMissingData) {
  EXPECT_TRUE(from_settle_result({Errc::unavailable, "data_missing: no files"}).has(kDataMissing));
  EXPECT_FALSE(from_settle_result(plain()).has(kDataMissing));
}

}  // namespace
}  // namespace narad::reasons
