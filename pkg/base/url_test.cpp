#include "pkg/base/url.h"

#include <gtest/gtest.h>

#include "pkg/base/text.h"

namespace narad {
namespace {

std::string url_parts(std::string_view text) {
  const Url url = split_url(text);
  return cat(url.scheme, url.has_login ? "|login|" : "|", url.host, '|', url.port.value_or("-"),
             '|', url.path, '|', url.query.value_or("-"), '|', url.fragment.value_or("-"));
}

TEST(Url, Parts_AreKeptAsWritten) {
  EXPECT_EQ(url_parts("HTTP://My_host"), "HTTP|My_host|-||-|-");
  EXPECT_EQ(url_parts("https://u:p@[::1]:80/a%20b?c=[1]#d?e"),
            "https|login|::1|80|/a%20b|c=[1]|d?e");
  EXPECT_EQ(url_parts("http://[fe80::1%eth0]?a/b"), "http|fe80::1%eth0|-||a/b|-");
  EXPECT_EQ(url_parts("http://a:/"), "http|a||/|-|-");
  EXPECT_EQ(url_parts("urn:a:b"), "urn||-|a:b|-|-");
  EXPECT_EQ(url_parts("#/a:\u00f6"), "||-||-|/a:\u00f6");
}

TEST(Url, HostNameThatStartsLikeAnAddress_IsKeptWhole) {
  EXPECT_EQ(url_parts("http://10.0.0.1.example:7942"), "http|10.0.0.1.example|7942||-|-");
}

TEST(Url, Origin_HasOnlySchemeHostAndPort) {
  EXPECT_TRUE(split_url("https://a:1").is_origin());
  for (const char* text :
       {"", "null", "a:80", "//a", "http://", "http://u@a", "http://a/", "http://a?"})
    EXPECT_FALSE(split_url(text).is_origin()) << text;
}

}  // namespace
}  // namespace narad
