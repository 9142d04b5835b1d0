// The parts of the peers benchmark that do no I/O: the checker, the parsers, the NATS clients, the
// rows, the report and the timing of a cloud volume.
#include <gtest/gtest.h>

#include <algorithm>
#include <stdexcept>

#include "cmd/narad-bench/disks/schedule.h"
#include "cmd/narad-bench/nats/clients.h"
#include "cmd/narad-bench/nats/wire.h"
#include "cmd/narad-bench/peers_report.h"
#include "cmd/narad-bench/peers_rows.h"
#include "cmd/narad-bench/peers_wire.h"
#include "cmd/narad/e2e/child.h"
#include "pkg/base/text.h"

namespace narad::e2e::peers {
namespace {

std::string payload(std::uint64_t number) {
  std::string bytes(kPayloadBytes, '\0');
  write_payload(number, bytes.data());
  return bytes;
}

Ledger ledger_of(int messages) {
  Ledger ledger;
  for (int i = 0; i < messages; ++i) ledger.issue();
  return ledger;
}

template <class Call>
std::string failure_of(Call call) {
  try {
    call();
  } catch (const std::runtime_error& error) {
    return error.what();
  }
  return "";
}

// Returns the checker's complaint about reading these payloads back after three were sent.
std::string verdict_on(const std::vector<std::string>& payloads) {
  return failure_of([&] {
    Ledger ledger = ledger_of(3);
    for (const std::string& bytes : payloads) ledger.receive(bytes);
    ledger.require_complete();
  });
}

std::string binary_response(const std::vector<std::string>& payloads) {
  Bytes out = to_bytes("NRC1");
  ByteWriter writer(out);
  writer.u32(static_cast<std::uint32_t>(payloads.size()));
  std::uint64_t offset = 7;
  for (const std::string& bytes : payloads) {
    writer.u32(2);
    writer.u64(offset++);
    writer.u64(18446744073709551615U);
    writer.u64(1'700'000'000'000);
    writer.u32(1);
    writer.u32(3);
    writer.u32(static_cast<std::uint32_t>(bytes.size()));
    writer.bytes(as_bytes("key" + bytes));
  }
  return to_text(out);
}

TEST(PeersLedger, EveryMessageOnceInAnyOrder_Passes) {
  EXPECT_EQ(verdict_on({payload(2), payload(0), payload(1)}), "");
}

TEST(PeersLedger, PlantedViolations_AreNamed) {
  EXPECT_EQ(verdict_on({payload(0), payload(2)}), "message 1 is missing; 2 of 3 came back");
  EXPECT_EQ(verdict_on({}), "message 0 is missing; 0 of 3 came back");
  EXPECT_EQ(verdict_on({payload(0), payload(2), payload(2)}), "message 2 came back twice");
  EXPECT_EQ(verdict_on({payload(3)}), "message 3 was never sent");
  EXPECT_EQ(verdict_on({payload(0).substr(1)}), "a payload has the wrong size");
}

TEST(PeersLedger, AnyChangedByte_IsFound) {
  for (std::size_t at = 0; at < kPayloadBytes; ++at) {
    std::string damaged = payload(1);
    damaged[at] ^= 1;
    EXPECT_NE(failure_of([&] { ledger_of(3).receive(damaged); }), "") << at;
  }
}

TEST(PeersParsers, HttpResponse_IsCompleteOnlyWithItsLastByte) {
  const std::string bytes = "HTTP/1.1 200 OK\r\nX-Narad-Acked: 12\r\ncontent-length: 3\r\n\r\na\nb";
  for (std::size_t size = 0; size < bytes.size(); ++size) {
    EXPECT_FALSE(parse_http(std::string_view(bytes).substr(0, size))) << size;
  }
  const auto response = parse_http(bytes);
  ASSERT_TRUE(response);
  EXPECT_EQ(response->status, 200);
  EXPECT_EQ(response->acked, 12U);
  EXPECT_EQ(response->body, "a\nb");
  EXPECT_EQ(parse_http("HTTP/1.1 204 No Content\r\n\r\n").value().status, 204);
}

TEST(PeersParsers, RedisReply_IsCompleteOnlyWithItsLastByte) {
  const std::string bytes = "*1\r\n*2\r\n$3\r\n1-0\r\n*2\r\n$1\r\nv\r\n$4\r\na\r\nb\r\n";
  std::vector<std::string_view> strings;
  for (std::size_t size = 0; size < bytes.size(); ++size) {
    EXPECT_EQ(parse_resp(std::string_view(bytes).substr(0, size), strings), 0U) << size;
  }
  strings.clear();
  const std::string pipeline = bytes + "$1\r\nx\r\n";
  EXPECT_EQ(parse_resp(pipeline, strings), bytes.size());
  EXPECT_EQ(strings, (std::vector<std::string_view>{"1-0", "v", "a\r\nb"}));
}

TEST(PeersParsers, ConsumeResponsesOfBothForms_GivePayloadsAndHandles) {
  Ledger ledger = ledger_of(3);
  std::string handles;
  EXPECT_EQ(read_messages(binary_response({payload(0), payload(1)}), ledger, handles), 2U);
  const std::string json =
      cat(R"({"messages":[{"key":"k","payload":")", to_base64(as_bytes(payload(2))),
          R"(","payload_encoding":"base64","receipt_handle":"0:1:5"}]})");
  EXPECT_EQ(read_messages(json, ledger, handles), 1U);
  EXPECT_EQ(handles, R"("2:7:18446744073709551615","2:8:18446744073709551615","0:1:5")");
  EXPECT_EQ(failure_of([&] { ledger.require_complete(); }), "");
}

TEST(PeersParsers, BadResponses_AreRefused) {
  std::vector<std::string_view> strings;
  EXPECT_EQ(failure_of([&] { parse_resp("-ERR no\r\n", strings); }), "Redis replied: -ERR no");
  EXPECT_EQ(failure_of([] { parse_http("+OK\r\n"); }), "a response is not HTTP/1.1");
  EXPECT_EQ(failure_of([] { parse_http("HTTP/1.1 200 OK\r\nContent-Length: x\r\n"); }),
            "a response has a malformed number");
  const auto failure_of_reading = [](const std::string& body) {
    Ledger ledger = ledger_of(1);
    std::string handles;
    return failure_of([&] { read_messages(body, ledger, handles); });
  };
  const std::string whole = binary_response({payload(0)});
  for (const std::string& body : {whole.substr(0, whole.size() - 1), whole + "x"}) {
    EXPECT_EQ(failure_of_reading(body), "a binary consume response has the wrong length");
  }
  EXPECT_EQ(failure_of_reading(R"({"payload":"aGk="})"), "a payload has the wrong size");
}

std::string nats_message(std::string_view subjects, std::string_view body) {
  return cat("MSG ", subjects, " ", body.size(), "\r\n", body, "\r\n");
}

const std::string kPublishAck = nats_message("in 1", R"({"stream":"t","seq":1})");
const std::string kPullExpired = "HMSG in 1 32 32\r\nNATS/1.0 408 Request Timeout\r\n\r\n\r\n";

TEST(PeersNatsWire, Frame_IsCompleteOnlyWithItsLastByte) {
  for (const std::string& bytes :
       {nats_message("t 1 ack", "a\r\nb"), kPullExpired, cat("PING\r\n")}) {
    for (std::size_t size = 0; size < bytes.size(); ++size) {
      EXPECT_FALSE(parse_nats(std::string_view(bytes).substr(0, size))) << bytes << size;
    }
    EXPECT_EQ(parse_nats(bytes + "PING\r\n").value().size, bytes.size());
  }
}

TEST(PeersNatsWire, Frames_GiveTheirFields) {
  NatsFrame frame = parse_nats("MSG t 1 ack.7 4\r\na\r\nb\r\n").value();
  EXPECT_EQ(frame.kind, NatsFrame::Kind::message);
  EXPECT_EQ(cat(frame.subject, "|", frame.reply, "|", frame.status, "|", frame.body),
            "t|ack.7|0|a\r\nb");
  frame = parse_nats("HMSG t 1 ack.8 18 20\r\nNATS/1.0\r\nA: b\r\n\r\nhi\r\n").value();
  EXPECT_EQ(cat(frame.reply, "|", frame.status, "|", frame.body), "ack.8|0|hi");
  frame = parse_nats("HMSG in 1  16 16\r\nNATS/1.0 503\r\n\r\n\r\n").value();
  EXPECT_EQ(cat(frame.subject, "|", frame.reply, "|", frame.status, "|", frame.body), "in||503|");
  EXPECT_EQ(parse_nats("PING\r\n").value().kind, NatsFrame::Kind::ping);
  EXPECT_EQ(parse_nats("INFO {\"port\": 1} \r\n").value().kind, NatsFrame::Kind::other);
}

TEST(PeersNatsWire, BadFrames_AreRefused) {
  EXPECT_EQ(failure_of([] { parse_nats("-ERR 'Slow Consumer'\r\n"); }),
            "NATS sent: -ERR 'Slow Consumer'");
  for (const char* bytes :
       {"MSG t 1\r\n", "MSG t 1 x\r\n", "MSG t 1 a b 0\r\n\r\n", "MSG t 1 1\r\nab\r\n",
        "HMSG t 1 3 2\r\nab\r\n", "HMSG t 1 a b c 0 0\r\n\r\n"}) {
    EXPECT_EQ(failure_of([&] { parse_nats(bytes); }), "a NATS message is malformed") << bytes;
  }
}

TEST(PeersNatsClients, Pipeline_IsAcceptedOnlyWithItsLastConfirmation) {
  Traffic traffic;
  const auto producer = nats_producer(traffic, "in", 2);
  const auto publish = [](int number) { return cat("PUB t in 256\r\n", payload(number), "\r\n"); };
  EXPECT_EQ(producer->request(), cat(nats_greeting("in"), publish(0), publish(1)));
  const std::string bytes = cat("INFO {}\r\n", kPublishAck, "PING\r\n", kPublishAck);
  for (std::size_t size = 1; size < bytes.size(); ++size) {
    ASSERT_FALSE(producer->response(std::string_view(bytes).substr(0, size))) << size;
  }
  EXPECT_EQ(traffic.accepted, 0U);
  EXPECT_TRUE(producer->response(bytes));
  EXPECT_EQ(traffic.accepted, 2U);
  EXPECT_EQ(producer->request(), cat("PONG\r\n", publish(2), publish(3)));
}

TEST(PeersNatsClients, PingAroundAPause_IsNeitherLostNorAResponse) {
  Traffic traffic;
  const auto producer = nats_producer(traffic, "in", 1);
  producer->request();
  EXPECT_FALSE(producer->response(kPublishAck + "PI"));
  EXPECT_TRUE(producer->response(kPublishAck + "PING\r\n"));
  traffic.sent_max = 0;
  EXPECT_EQ(producer->request(), "");
  EXPECT_FALSE(producer->response("PING\r\n"));
  traffic.sent_max = kUnlimited;
  EXPECT_TRUE(producer->request().starts_with("PONG\r\nPONG\r\nPUB "));
  EXPECT_TRUE(producer->response("PING\r\n" + kPublishAck));
  EXPECT_EQ(traffic.accepted, 2U);
}

TEST(PeersNatsClients, RefusedPublish_IsAnError) {
  const auto failure_on = [](const std::string& bytes) {
    Traffic traffic;
    const auto producer = nats_producer(traffic, "in", 1);
    producer->request();
    return failure_of([&] { producer->response(bytes); });
  };
  EXPECT_EQ(failure_on(nats_message("in 1", R"({"error":{"code":503},"stream":"t","seq":0})")),
            R"(NATS refused a message: {"error":{"code":503},"stream":"t","seq":0})");
  EXPECT_EQ(failure_on("HMSG in 1 16 16\r\nNATS/1.0 503\r\n\r\n\r\n"),
            "NATS refused a message: status 503");
}

TEST(PeersNatsClients, Consumer_ChecksPayloadsAndAcksWithTheNextPull) {
  Traffic traffic{.ledger = ledger_of(2)};
  const auto consumer = nats_consumer(traffic, "in", 2, NatsAcks::each);
  const std::string pull = nats_pull("in", 2, 500);
  EXPECT_EQ(consumer->request(), nats_greeting("in") + pull);
  const std::string first = nats_message("t 1 ack.1", payload(1));
  EXPECT_FALSE(consumer->response(first));
  EXPECT_TRUE(consumer->response(first + kPullExpired));
  EXPECT_EQ(traffic.acked, 0U);
  EXPECT_EQ(consumer->request(), "PUB ack.1 0\r\n\r\n" + pull);
  EXPECT_TRUE(consumer->response(kPullExpired));
  EXPECT_EQ(traffic.acked, 1U);
  EXPECT_EQ(consumer->request(), pull);
  EXPECT_EQ(failure_of([&] { consumer->response(first); }), "message 1 came back twice");
}

TEST(PeersNatsClients, PullBeforeTheServerKnowsTheConsumer_IsRepeated) {
  Traffic traffic;
  const auto consumer = nats_consumer(traffic, "in", 2, NatsAcks::each);
  consumer->request();
  EXPECT_TRUE(consumer->response("HMSG in 1 16 16\r\nNATS/1.0 503\r\n\r\n\r\n"));
  EXPECT_EQ(consumer->request(), nats_pull("in", 2, 500));
  EXPECT_EQ(failure_of([&] { consumer->response("HMSG in 1 16 16\r\nNATS/1.0 409\r\n\r\n\r\n"); }),
            "NATS refused a pull: status 409");
}

using Sides = std::vector<Side>;

Case row_named(std::string_view name, Disks disks = Disks::local) {
  const std::vector<Case> cases = all_cases(disks);
  return cases.at(std::ranges::find(cases, name, &Case::name) - cases.begin());
}

Sides sides_in(std::string_view row, const Rivals& rivals) {
  return sides_of(row_named(row), rivals);
}

TEST(PeersRows, Row_RunsItsReferenceAndTheBaseline) {
  const Rivals all{.redis = true, .nats = true, .baseline_version = "0.15.0"};
  EXPECT_EQ(sides_in("batch", all), (Sides{kThisBuild, kRedis, kBaseline}));
  EXPECT_EQ(sides_in("flow", all), (Sides{kThisBuild, kBaseline}));
  EXPECT_EQ(sides_in("loop", all), (Sides{kThisBuild, kNoIoThreads}));
  EXPECT_EQ(sides_in("cluster-batch", all), (Sides{kThisBuild, kNats, kBaseline}));
  EXPECT_EQ(sides_in("batch", {}), Sides{kThisBuild});
  EXPECT_EQ(sides_in("cluster-batch", {}), Sides{kThisBuild});
  EXPECT_EQ(sides_in("cluster-partitions", {}), (Sides{kThisBuild, kSixPartitions}));
  EXPECT_EQ(sides_in("cluster-ordered", all), (Sides{kThisBuild, kOrdinaryTopic, kBaseline}));
}

TEST(PeersRows, DefaultRowsOnCloudDisks_HaveThreeNodesAndATarget) {
  for (const std::string& name : default_rows(Disks::cloud)) {
    const Case row = row_named(name, Disks::cloud);
    EXPECT_EQ(row.workload.nodes, 3U) << name;
    EXPECT_TRUE(row.comparisons.back().target) << name;
  }
  EXPECT_EQ(default_rows(Disks::local).size(), all_cases(Disks::local).size());
}

using Values = std::vector<double>;

TEST(PeersRows, Delivery_DividesEachPercentileByThatOfItsProduces) {
  Samples samples;
  samples[kThisBuild] = {{.p50_ms = 6, .p99_ms = 20, .produce_p50_ms = 2, .produce_p99_ms = 4}};
  const auto results = results_of(row_named("cluster-delivery"), samples);
  ASSERT_EQ(results.size(), 2U);
  EXPECT_EQ(ratio_of(results[0]).value().median, 3);
  EXPECT_EQ(ratio_of(results[1]).value().median, 5);
  EXPECT_EQ(results[0].disk_writes[kThisBuild], Values{});
}

TEST(PeersRows, RatioToTheBaseline_AppearsOnlyIfTheBaselineRan) {
  Samples samples;
  samples[kThisBuild] = {{.messages_per_second = 600, .disk_writes = 0.5}};
  EXPECT_EQ(results_of(row_named("cluster-produce"), samples).size(), 1U);
  samples[kNats] = {{.messages_per_second = 200, .disk_writes = 1}};
  samples[kBaseline] = {{.messages_per_second = 800, .disk_writes = 2}};
  const auto results = results_of(row_named("cluster-produce"), samples);
  ASSERT_EQ(results.size(), 2U);
  EXPECT_EQ(ratio_of(results[0]).value().median, 3);
  EXPECT_EQ(ratio_of(results[1]).value().median, 0.75);
  EXPECT_FALSE(ratio_of(results[1]).value().met);
  EXPECT_EQ(results[1].disk_writes[kBaseline], Values{2});
  EXPECT_EQ(results[1].runs[kNats], Values{});
}

TEST(PeersRows, Variables_AreSplitAtSpacesAndTheFirstEqualsSign) {
  using Variables = std::map<std::string, std::string>;
  EXPECT_EQ(parse_variables(""), Variables{});
  EXPECT_EQ(parse_variables(" A=1  B=x=y,z C="),
            (Variables{{"A", "1"}, {"B", "x=y,z"}, {"C", ""}}));
  EXPECT_EQ(failure_of([] { parse_variables("A=1 B"); }), R"("B" is not of the form NAME=VALUE)");
  EXPECT_EQ(failure_of([] { parse_variables("=1"); }), R"("=1" is not of the form NAME=VALUE)");
}

// Adds `count` operations at once, and returns the milliseconds until the last one completes.
double last_completion_ms(VolumeSchedule& schedule, std::chrono::seconds at, int count,
                          std::uint32_t bytes) {
  const VolumeSchedule::Time now(at);
  VolumeSchedule::Time due;
  for (int i = 0; i < count; ++i) due = schedule.add(now, bytes);
  return std::chrono::duration<double, std::milli>(due - now).count();
}

TEST(PeersVolumeSchedule, OperationsWithinTheBurst_OverlapAndTakeOneMillisecond) {
  VolumeSchedule schedule;
  EXPECT_EQ(last_completion_ms(schedule, std::chrono::seconds(0), 150, 4096), 1);
  EXPECT_GT(last_completion_ms(schedule, std::chrono::seconds(0), 1, 4096), 1);
}

TEST(PeersVolumeSchedule, SaturatedVolume_KeepsBothLimitsHoweverLongItWasIdle) {
  constexpr double kSecondLessBurstPlusLatency = 1000 - 50 + 1;
  VolumeSchedule schedule;
  EXPECT_NEAR(last_completion_ms(schedule, std::chrono::seconds(0), 3000, 4096),
              kSecondLessBurstPlusLatency, 0.01);
  EXPECT_NEAR(last_completion_ms(schedule, std::chrono::seconds(60), 500, 256 << 10),
              kSecondLessBurstPlusLatency, 0.01);
  // A small operation waits behind the large ones.
  EXPECT_GT(last_completion_ms(schedule, std::chrono::seconds(60), 1, 512),
            kSecondLessBurstPlusLatency);
}

std::vector<Comparison> example() {
  return {{"Rate", Unit::messages_per_second, kRedis, 1.3, {{{3e3, 1e3, 8e3}, {1e3, 2e3, 4e3}}}},
          {"Time", Unit::p50_ms, kRedis, 1, {{{0.3}, {0.25}}}},
          {"Alone", Unit::messages_per_second, kBaseline, 2, {{{1'234'567}}}}};
}

// The ratio of the medians of "Rate" would be 1.5.
TEST(PeersReport, Table_JudgesTheMedianOfThePairsRatios) {
  EXPECT_EQ(
      render_table(example()),
      R"(| Measurement | This build  | Redis    | Ratio (range)       | Target           | Result       |
|-------------|-------------|----------|---------------------|------------------|--------------|
| Rate        | 3,000/s     | 2,000/s  | 2.00 (0.50 to 3.00) | ≥ 1.3 × Redis    | met          |
| Time        | 0.300 ms    | 0.250 ms | 1.20 (1.20 to 1.20) | ≤ 1.0 × Redis    | **missed**   |
| Alone       | 1,230,000/s |          |                     | ≥ 2.0 × baseline | not compared |
)");
}

TEST(PeersReport, RowWithoutATarget_HasARatioAndIsNeverMissed) {
  Comparison row{"Failover", Unit::elapsed_ms, kNats};
  row.runs[kThisBuild] = {12};
  row.runs[kNats] = {5000};
  EXPECT_EQ(render_table({row}),
            R"(| Measurement | This build | NATS     | Ratio (range)             | Target |
|-------------|------------|----------|---------------------------|--------|
| Failover    | 12.0 ms    | 5,000 ms | 0.0024 (0.0024 to 0.0024) | none   |
)");
  EXPECT_TRUE(ratio_of(row).value().met);
  std::swap(row.runs[kThisBuild], row.runs[kNats]);
  EXPECT_TRUE(ratio_of(row).value().met);
}

TEST(PeersReport, DiskWrites_AreTheMediansOfEachSide) {
  Comparison row{"Rate", Unit::messages_per_second, kNats};
  row.disk_writes[kThisBuild] = {9, 1, 2};
  row.disk_writes[kNats] = {0.03};
  EXPECT_EQ(render_table({row}), R"(| Measurement | Disk writes per message | Target |
|-------------|-------------------------|--------|
| Rate        | 2.00; NATS: 0.0300      | none   |
)");
}

TEST(PeersReport, ManualTables_ShowPeersAndCostsWithoutTargetsOrBaseline) {
  std::vector<Comparison> rows = example();
  rows.back().runs[kBaseline] = {1e6};
  rows.push_back({"Rate", Unit::messages_per_second, kBaseline, 1, {{{3e3}}}});
  rows.push_back({"Threads", Unit::messages_per_second, kNoIoThreads, 1, {{{3e3}}}});
  rows.push_back({"Failover", Unit::elapsed_ms, kNats, {}, {{{12}, {}, {24}}}});
  rows.push_back({"Delivery", Unit::p50_ms, kProduce, 2, {{{3}}}});
  rows.back().runs[kProduce] = {2};
  EXPECT_EQ(render_manual_tables(rows),
            R"(| Measurement | Narad    | Redis    | Ratio (range)       |
|-------------|----------|----------|---------------------|
| Rate        | 3,000/s  | 2,000/s  | 2.00 (0.50 to 3.00) |
| Time        | 0.300 ms | 0.250 ms | 1.20 (1.20 to 1.20) |

| Measurement | Narad   | NATS    | Ratio (range)       |
|-------------|---------|---------|---------------------|
| Failover    | 12.0 ms | 24.0 ms | 0.50 (0.50 to 0.50) |

| Measurement | Narad       | Compared with      | Ratio (range)       |
|-------------|-------------|--------------------|---------------------|
| Alone       | 1,230,000/s |                    |                     |
| Delivery    | 3.00 ms     | a produce: 2.00 ms | 1.50 (1.50 to 1.50) |

)");
}

TEST(PeersReport, Chart_LeavesOutRowsWithoutAPeer) {
  EXPECT_EQ(render_chart(example()).find("Alone"), std::string::npos);
}

TEST(PeersReport, Chart_ScalesTheBarsOfEachRowFromZero) {
  const std::string chart = render_chart(example());
  std::size_t at = 0;
  for (const char* part : {">Rate<", "width='480'", ">3,000/s<", "width='320'", ">2,000/s<",
                           ">Time (less is better)<", "width='480'", "width='400'", "</svg>"}) {
    at = chart.find(part, at);
    ASSERT_NE(at, std::string::npos) << part << " in\n" << chart;
  }
}

TEST(PeersReport, EndOfLog_HasTheLastTenLines) {
  const std::string heading = "\nThe end of the log of n0:\n";
  const std::string ten = "1\n2\n3\n4\n5\n6\n7\n8\n9\n10";
  EXPECT_EQ(end_of_log("n0", "a\nb\n" + ten + "\n"), heading + ten);
  EXPECT_EQ(end_of_log("n0", ten), heading + ten);
  EXPECT_EQ(end_of_log("n0", ""), heading);
}

TEST(PeersReport, Page_ChangesOnlyBetweenItsMarkers) {
  const std::string local = cat("a\n", kSectionBegin, "old\n", kSectionEnd);
  const std::string cloud = cat(kCloudSectionBegin, "old\n", kSectionEnd, "z\n");
  EXPECT_EQ(replace_section(local + cloud, kSectionBegin, "new\n"),
            cat("a\n", kSectionBegin, "\nnew\n\n", kSectionEnd, cloud));
  EXPECT_EQ(replace_section(local + cloud, kCloudSectionBegin, "new\n"),
            cat(local, kCloudSectionBegin, "\nnew\n\n", kSectionEnd, "z\n"));
  EXPECT_FALSE(replace_section(cat(kSectionBegin, "old\n"), kSectionBegin, "new\n"));
  EXPECT_FALSE(replace_section(cloud, kSectionBegin, "new\n"));
  for (const char* page : {"docs/benchmarks.md", "cmd/narad-bench/peers.md"}) {
    for (const std::string_view opening : {kSectionBegin, kCloudSectionBegin})
      EXPECT_TRUE(replace_section(read_text(page), opening, "new\n")) << page;
  }
}

}  // namespace
}  // namespace narad::e2e::peers
