#include "internal/core/wire/refusal.h"

#include <gtest/gtest.h>

#include "internal/core/wire/broker_messages.h"

namespace narad::wire {
namespace {

TEST(PeerRefusal, OfThePeerServer_IsNeverTheClientsFault) {
  for (const int status : {400, 401, 403, 404, 408, 413, 431, 503}) {
    const Error error = error_of_refusal(status, R"({"error":"n2 is excluded"})");
    EXPECT_EQ(error.code(), Errc::unavailable) << status;
    EXPECT_EQ(error.has(kDeclined), status != 503) << status;
    EXPECT_TRUE(error.text().ends_with(": n2 is excluded")) << error.text();
  }
}

TEST(PeerRefusal, OfAHandler_KeepsItsCode) {
  EXPECT_EQ(error_of_refusal(410, encode_error(Error(Errc::gone, "expired"))).code(), Errc::gone);
  EXPECT_EQ(error_of_refusal(500, "panic").code(), Errc::internal);
}

}  // namespace
}  // namespace narad::wire
