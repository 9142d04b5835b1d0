#include "pkg/base/ip_address.h"

#include <gtest/gtest.h>

namespace narad {
namespace {

bool network_has(std::string_view network, std::string_view address) {
  return parse_ip_network(network).value().contains(parse_ip_address(address).value());
}

TEST(IpAddress, AnySpelling_IsFormattedCanonically) {
  EXPECT_EQ(format_ip_address(parse_ip_address("10.0.0.1").value()), "10.0.0.1");
  EXPECT_EQ(format_ip_address(parse_ip_address("::ffff:10.0.0.1").value()), "10.0.0.1");
  EXPECT_EQ(format_ip_address(parse_ip_address("2001:DB8:0:0::01").value()), "2001:db8::1");
}

TEST(IpAddress, OtherText_IsRefused) {
  for (const char* text : {"", "n1", "10.0.0", "10.0.0.256", "010.0.0.1", "10.0.0.1:80", "[::1]",
                           " 10.0.0.1", "fe80::1%eth0"}) {
    EXPECT_FALSE(parse_ip_address(text)) << text;
  }
  EXPECT_FALSE(parse_ip_address(std::string_view("10.0.0.1\0x", 10)));
}

TEST(IpAddress, LoopbackAndUnspecified_AreRecognisedInBothFamilies) {
  for (const char* text : {"127.0.0.2", "::1"}) EXPECT_TRUE(parse_ip_address(text)->is_loopback());
  for (const char* text : {"0.0.0.0", "::"}) EXPECT_TRUE(parse_ip_address(text)->is_unspecified());
  for (const char* text : {"0.0.0.1", "1::1", "::2"}) {
    EXPECT_FALSE(parse_ip_address(text)->is_loopback()) << text;
    EXPECT_FALSE(parse_ip_address(text)->is_unspecified()) << text;
  }
}

TEST(IpNetwork, Prefix_SelectsExactlyItsAddresses) {
  EXPECT_TRUE(network_has("10.0.0.0/23", "10.0.1.255"));
  EXPECT_FALSE(network_has("10.0.0.0/23", "10.0.2.0"));
  EXPECT_TRUE(network_has("10.0.0.1", "::ffff:10.0.0.1"));
  EXPECT_FALSE(network_has("10.0.0.1", "10.0.0.2"));
  EXPECT_TRUE(network_has("2001:db8::/32", "2001:db8:1::5"));
  EXPECT_TRUE(network_has("0.0.0.0/0", "8.8.8.8"));
  EXPECT_FALSE(network_has("0.0.0.0/0", "::1"));
  EXPECT_FALSE(network_has("::/0", "8.8.8.8"));
}

TEST(IpNetwork, BadPrefixOrHostBits_AreRefused) {
  for (const char* text : {"10.0.0.0/33", "::/129", "10.0.0.0/", "10.0.0.0/-1", "10.0.0.5/8"}) {
    EXPECT_FALSE(parse_ip_network(text)) << text;
  }
}

}  // namespace
}  // namespace narad
