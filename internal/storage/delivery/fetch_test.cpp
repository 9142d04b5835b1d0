// Tests of a Delivery whose records are in the object store.
#include "internal/storage/delivery/fixture_testing.h"

namespace narad::delivery {
namespace {

class Fetch : public testing::DeliveryTest {
 protected:
  // Opens a partition with one record, which arrives from the store after `delay`.
  void open_with_remote_record(Nanos delay) {
    log->commit(1);
    data.bounds.local = Offset(1);
    data.fetched_at = world.env.clock.mono() + delay;
    open();
  }
  Deadline in(Nanos time) { return Deadline::after(world.env, time); }
};

TEST_F(Fetch, RecordArrives_TheWaitersOfTheTopicAreWokenAtThatMoment) {
  for (const bool ordered : {false, true}) {
    config.ordered = ordered;
    open_with_remote_record(std::chrono::milliseconds(333));
    Waiters::Ticket ticket(world.env, config.topic_waiters);
    EXPECT_EQ(try_consume().error().code(), Errc::busy);
    EXPECT_EQ(delivery->stats().in_flight, 0u);
    EXPECT_TRUE(world.run(ticket.wait(in(std::chrono::seconds(10)))));
    EXPECT_EQ(world.env.clock.mono(), data.fetched_at);
    delivery->revoke({{}, {one()}});  // so that the next opening fetches the record again
    EXPECT_TRUE(close());
  }
}

TEST_F(Fetch, WaitForFetch_ReturnsWhenTheRecordArrives) {
  open_with_remote_record(std::chrono::milliseconds(333));
  EXPECT_EQ(try_consume().error().code(), Errc::busy);
  world.run(delivery->wait_for_fetch(in(std::chrono::seconds(10))));
  EXPECT_EQ(world.env.clock.mono(), data.fetched_at);
}

TEST_F(Fetch, StoreHangs_ClosingDoesNotWaitForIt) {
  open_with_remote_record(std::chrono::hours(1));
  const Nanos began = world.env.clock.mono();
  EXPECT_EQ(try_consume().error().code(), Errc::busy);
  EXPECT_TRUE(close());
  EXPECT_EQ(world.env.clock.mono(), began);
}

}  // namespace
}  // namespace narad::delivery
