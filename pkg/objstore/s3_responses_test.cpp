#include "pkg/objstore/s3_responses.h"

#include "pkg/objstore/test_stores.h"
#include "pkg/objstore/xml.h"

namespace narad::objstore {
namespace {

using ::testing::HasSubstr;

std::string times(std::size_t count, std::string_view text) {
  std::string out;
  while (count-- > 0) out += text;
  return out;
}

std::string entry_for(std::string_view key) {
  return cat("<Contents><Key>", key, "</Key><Size>5</Size></Contents>");
}

std::string listing_with(std::string_view content, std::string_view truncated = "false") {
  return cat("<ListBucketResult xmlns=\"x\"><IsTruncated>", truncated, "</IsTruncated>", content,
             "</ListBucketResult>");
}

TEST(Xml, References_AreDecoded) {
  EXPECT_EQ(parse_xml("<a><b>&lt;&#x41;<![CDATA[&]]></b></a>").value().text_of("b"), "<A&");
}

TEST(Xml, DtdsAndEntities_AreRefused) {
  EXPECT_THAT(outcome(parse_xml("<!DOCTYPE a [<!ENTITY e \"x\">]><a>&e;</a>")),
              HasSubstr("has a DTD"));
  EXPECT_THAT(outcome(parse_xml("<!DOCTYPE a SYSTEM \"a.dtd\"><a/>")), HasSubstr("has a DTD"));
  EXPECT_THAT(outcome(parse_xml("<a>&e;</a>")), HasSubstr("undefined entity"));
}

TEST(Xml, DocumentOverALimit_IsRefused) {
  const std::string deepest = times(kXmlDepthMax, "<a>") + times(kXmlDepthMax, "</a>");
  EXPECT_EQ(outcome(parse_xml(deepest)), "ok");
  EXPECT_THAT(outcome(parse_xml(cat("<a>", deepest, "</a>"))), HasSubstr("too deeply"));
  EXPECT_THAT(outcome(parse_xml(cat("<a>", times(kXmlElementsMax, "<b/>"), "</a>"))),
              HasSubstr("too many elements"));
  EXPECT_THAT(outcome(parse_xml(cat("<a>", std::string(kXmlBytesMax, ' '), "</a>"))),
              HasSubstr("too large"));
}

TEST(Listing, Keys_AreDecodedOnlyIfTheStoreEncodedThem) {
  const std::string entry = entry_for("a+%2B");
  EXPECT_EQ(parse_listing(listing_with(entry), "", "").value().objects.at(0), (Object{"a+%2B", 5}));
  EXPECT_EQ(parse_listing(listing_with(entry + "<EncodingType>url</EncodingType>"), "", "")
                .value()
                .objects.at(0),
            (Object{"a +", 5}));
}

TEST(Listing, EveryTruncation_IsRefused) {
  const std::string whole = listing_with(entry_for("a"));
  for (std::size_t size = 0; size < whole.size(); ++size)
    EXPECT_FALSE(parse_listing(whole.substr(0, size), "", "")) << size;
}

TEST(Listing, ImpossibleContent_IsRefused) {
  std::string many;
  for (int i = 1000; i <= 2000; ++i) many += entry_for(cat("p/c", i));
  const std::pair<std::string, const char*> cases[] = {
      {"<ListBucketResult/>", "not a listing"},
      {listing_with("", "true"), "no continuation token"},
      {listing_with("<Contents><Key>p/c</Key></Contents>"), "no valid key or size"},
      {listing_with(entry_for("p/d") + entry_for("p/c")), "not sorted"},
      {listing_with(entry_for("p/a")), "not requested"},
      {listing_with(entry_for("p/c") + entry_for("p/b")), "not sorted"},
      {listing_with(entry_for("q/c")), "not requested"},
      {listing_with(many), "too many keys"},
  };
  for (const auto& [body, cause] : cases)
    EXPECT_THAT(outcome(parse_listing(body, "p/", "p/b")), HasSubstr(cause));
}

TEST(ContentRange, OnlyAPossibleRange_IsAccepted) {
  const ContentRange range = parse_content_range("bytes 2-9/10").value();
  EXPECT_EQ(cat(range.first, ' ', range.last, ' ', range.total), "2 9 10");
  for (const char* bad : {"", "2-9/10", "bytes 2-10/10", "bytes 3-2/10", "bytes */10",
                          "bytes 2-9/*", "bytes 2/9-10", "bytes 2-9"}) {
    EXPECT_FALSE(parse_content_range(bad)) << bad;
  }
}

TEST(Explain, NotFoundWithoutNoSuchKey_IsNotAMissingObject) {
  EXPECT_EQ(explain({404, "NoSuchBucket", "", ""}, {}).kind, Failure::Kind::permanent);
  EXPECT_EQ(explain(parse_s3_error(404, "<html>Not Found</html>"), {}).kind,
            Failure::Kind::permanent);
  EXPECT_EQ(explain(parse_s3_error(404, "<Error><Code>NoSuchKey</Code></Error>"), {}).kind,
            Failure::Kind::missing_object);
}

TEST(Explain, Redirect_NamesTheRegion) {
  EXPECT_THAT(explain({301, "", "", "eu-west-3"}, {}).text,
              HasSubstr("the bucket is in eu-west-3"));
}

TEST(Explain, MessageOfTheStore_IsQuotedWithoutSecretsOrControlCharacters) {
  const Failure failure =
      explain({400, "Odd", "KEY s3cr3t t0ken s3cr3t\x1b", ""}, {"KEY", "s3cr3t", "t0ken"});
  EXPECT_THAT(failure.text, HasSubstr("HTTP 400 Odd, \"[hidden] [hidden] [hidden] [hidden]\\x1"));
}

}  // namespace
}  // namespace narad::objstore
