#include "internal/messages/broker/remote_owners.h"

#include <gtest/gtest.h>

#include "pkg/sim/solo.h"

namespace narad::broker {
namespace {

// An owner that has lost its metastore, and has not caught up yet.
class OwnerWithoutTopics final : public peer::Caller {
 public:
  Task<Result<http::Response>> call(std::string, peer::Lane, peer::Call, Nanos) override {
    const std::vector<Result<void>> outcomes{Error(Errc::not_found, "topic not found")};
    co_return http::json_response(200, wire::encode(outcomes));
  }
  bool tell(const std::string&, peer::Lane, std::string_view, std::string_view) override {
    return false;
  }
  Task<Result<peer::Answer>> call_address(Endpoint, peer::Lane, peer::Call, Nanos) override {
    co_return Error(Errc::unavailable, "no address");
  }
};

TEST(RemoteOwners, OwnerDoesNotKnowTheTopicOfAHandle_IsNoFinalResult) {
  sim::Solo solo;
  OwnerWithoutTopics owner;
  RemoteOwners owners(owner);
  const wire::SettleCall settle{"orders", Incarnation(1), SettleMode::nack, {ReceiptHandle()}};
  const auto settled = solo.run([&](Env&) { return owners.settle("n2", settle); });
  EXPECT_EQ(settled.value().at(0).error().code(), Errc::not_owner);
  const auto revoked = solo.run([&](Env&) { return owners.revoke("n2", {}); });
  EXPECT_EQ(revoked.value().at(0).error().code(), Errc::not_owner);
}

}  // namespace
}  // namespace narad::broker
