#include "internal/testing/simtest/features/lease_oracle.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace narad::simtest {
namespace {

using namespace std::chrono_literals;

class OracleOfLeases : public ::testing::Test {
 protected:
  using Reply = LeaseOracle::Reply;

  void send(Nanos now = 0s) { oracle.committed(oracle.sending(log, "k", now, 0s), now); }
  void hold() {
    send();
    oracle.received({job()}, {1s, 1s});
  }
  LeaseOracle::Received job(std::size_t number = 0) const {
    return {number, {log, Offset(number)}};
  }
  void settle(SettleMode mode, Reply reply, Nanos now) {
    oracle.settling(0, mode, now);
    oracle.settled(0, mode, reply, {now, now});
  }
  // These return the violation that the event would cause.
  std::string if_received(Nanos now, LeaseOracle::Received what) const {
    LeaseOracle copy = oracle;
    copy.received({what}, {now, now});
    return copy.violation();
  }
  std::string if_repeated(Nanos now) const { return if_received(now, {0, job().place, 2}); }
  std::string if_idle_until(Nanos now) const {
    LeaseOracle copy = oracle;
    copy.check_progress(now);
    return copy.violation();
  }
  static auto says(const char* text) { return ::testing::HasSubstr(text); }

  LeaseOracle::Log log;
  LeaseOracle oracle;
};

TEST_F(OracleOfLeases, PlannedChange_EndsNoLease) {
  hold();
  oracle.outage(1s, false);
  EXPECT_THAT(if_repeated(15s), says("jobs/0 offset 0 during the lease"));
  EXPECT_EQ(if_repeated(16s), "");
  settle(SettleMode::ack, Reply::gone, 3s);
  EXPECT_THAT(oracle.violation(), says("was refused"));
}

TEST_F(OracleOfLeases, Crash_LosesOnlyWhatWasNotStored) {
  hold();
  settle(SettleMode::extend, Reply::done, 9s);
  oracle.owner_lost(log, 10s);
  EXPECT_THAT(if_repeated(15s), says("during the lease"));
  EXPECT_EQ(if_repeated(17s), "");
  settle(SettleMode::extend, Reply::done, 12s);
  EXPECT_THAT(if_repeated(17s), says("during the lease"));
}

TEST_F(OracleOfLeases, Stall_LosesOnlyWhatWasNotStoredWhenTheOwnerIsReplaced) {
  hold();
  for (Nanos at = 1s; at <= 5s; at += LeaseOracle::kTick) oracle.outage(at, true);
  oracle.owner_lost(log, 5s, true);
  EXPECT_THAT(if_repeated(6s), says("during the lease"));
  oracle.owner_lost(log, 5s);
  EXPECT_EQ(if_repeated(6s), "");
}

TEST_F(OracleOfLeases, OrderedKey_KeepsItsHolderAndItsOrderAcrossACrash) {
  log.ordered = true;
  hold();
  send(1s);
  oracle.owner_lost(log, 1s);
  EXPECT_THAT(if_received(3s, job(1)), says("its key is held"));
  EXPECT_THAT(if_received(20s, job(1)), says("before message 0"));
  settle(SettleMode::ack, Reply::done, 4s);
  EXPECT_EQ(if_received(5s, job(1)), "");
}

TEST_F(OracleOfLeases, AckedMessage_ReturnsOnlyIfItsOwnerIsLost) {
  hold();
  settle(SettleMode::ack, Reply::done, 2s);
  EXPECT_THAT(if_repeated(20s), says("after the ack"));
  oracle.owner_lost(log, 3s);
  EXPECT_EQ(if_repeated(20s), "");
}

TEST_F(OracleOfLeases, UnseenLease_LastsAndCountsOnlyIfAForwarderIsLost) {
  send();
  oracle.outage(2s, true);
  EXPECT_EQ(if_idle_until(6s), "");
  EXPECT_THAT(if_idle_until(7s), says("no worker has got it"));
  EXPECT_THAT(if_repeated(3s), says("workers saw 1 receives"));
  oracle.forwarder_lost(2s);
  EXPECT_EQ(if_idle_until(20s) + if_repeated(20s), "");
  EXPECT_THAT(if_idle_until(22s), says("no worker has got it"));
}

TEST_F(OracleOfLeases, PlannedChange_DoesNotRestartALease) {
  hold();
  for (Nanos at = 12s; at <= 14s; at += LeaseOracle::kTick) oracle.outage(at, false);
  EXPECT_EQ(if_idle_until(23s), "");
  EXPECT_THAT(if_idle_until(24s), says("no worker has got it"));
}

TEST_F(OracleOfLeases, Release_CountsAsAReceiveOnly) {
  hold();
  settle(SettleMode::release, Reply::done, 2s);
  EXPECT_EQ(if_received(3s, {0, job().place, 1, 1}), "");
  EXPECT_THAT(if_received(3s, job()), says("workers saw 2 receives"));
  EXPECT_THAT(if_repeated(3s), says("1 to 1 count"));
}

TEST_F(OracleOfLeases, ConfirmedChanges_SurviveAFailover) {
  send();
  send();
  oracle.changing(0, std::nullopt, 1s);
  oracle.changing(1, 10s, 1s);
  for (const std::size_t number : {0U, 1U}) oracle.changed(number, job(number).place, {1s, 1s});
  oracle.owner_lost(log, 2s);
  EXPECT_THAT(if_received(2s, job(0)), says("after its deletion"));
  EXPECT_THAT(if_received(10s, job(1)), says("was rescheduled"));
  EXPECT_EQ(if_received(11s, job(1)), "");
}

TEST_F(OracleOfLeases, SettlementThatKeepsFailingWithoutAnOutage_IsAViolation) {
  hold();
  settle(SettleMode::ack, Reply::unknown, 2s);
  EXPECT_EQ(oracle.violation(), "");
  settle(SettleMode::ack, Reply::unknown, 7s);
  EXPECT_THAT(oracle.violation(), says("cannot be settled"));
}

}  // namespace
}  // namespace narad::simtest
