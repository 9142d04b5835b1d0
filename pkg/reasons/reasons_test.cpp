#include "pkg/reasons/reasons.h"

#include <gtest/gtest.h>

#include "pkg/reasons/older_releases.h"

namespace narad::reasons {
namespace {

Error plain() { return {Errc::conflict, "no"}; }
Error older(int status, std::string_view text) { return from_older_server(plain(), status, text); }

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
  EXPECT_FALSE(decode(plain(), kPredatesRoute.name).has(kPredatesRoute));
}

TEST(OlderReleases, TextsOfServers_GiveTheirReasons) {
  EXPECT_EQ(encode(older(400, "record 4: schema violation")), "record=4");
  EXPECT_EQ(encode(older(404, "topic not found")), "topic_not_found");
  EXPECT_EQ(encode(older(409,
                         "this request needs cluster feature level 10, which the cluster is about "
                         "to reach: retry shortly")),
            "feature_level=10, level_rising");
  EXPECT_EQ(encode(older(409, "redrive 7 of a is still running: wait for it, or cancel it")),
            "redrive_running");
  EXPECT_EQ(encode(older(503, "try again later, or ask for a partial purge of the rest")),
            "purge_incomplete");
  EXPECT_TRUE(older(400, "not a batch: it must begin with NRB1").has(kPredatesAttributes));
  EXPECT_TRUE(older(400, R"(invalid json: unknown field "key_base64")").has(kPredatesKeyBase64));
  EXPECT_TRUE(older(405, "Method Not Allowed").has(kPredatesRoute));
}

TEST(OlderReleases, SimilarTextOrOtherStatus_GivesNoReason) {
  EXPECT_FALSE(older(400, "not a batch: it must begin with NRB1 or NRB2").has(kPredatesAttributes));
  EXPECT_EQ(encode(older(503, "record 4: the disk is full")), "");
  EXPECT_EQ(encode(older(400, "record 0: no")), "");
  EXPECT_EQ(encode(older(400, "topic not found")), "");
}

TEST(OlderReleases, StoreErrorOfANode_IsRecognisedBehindItsContext) {
  EXPECT_TRUE(from_older_node({Errc::busy, "read: object store: not yet"}).has(kObjectStore));
  EXPECT_FALSE(from_older_node(plain()).has(kObjectStore));
}

}  // namespace
}  // namespace narad::reasons
