// Long jobs of a standard SQS queue, while each of three nodes is restarted in turn.
#include <gtest/gtest.h>

#include "cmd/narad/e2e/replicas.h"
#include "pkg/base/text.h"

namespace narad::e2e {
namespace {

using namespace std::chrono_literals;

class LongSqsJobs : public ::testing::Test {
 protected:
  // Repeats the request after a server's error, as an SDK does. It must then succeed.
  std::string call(std::size_t node, const std::string& action, const std::string& fields) {
    const std::string body = cat(R"({"QueueUrl":"http://127.0.0.1:)", ports_[node],
                                 R"(/000000000000/jobs",)", fields, "}");
    const Http::Headers headers = {{"X-Amz-Target", "AmazonSQS." + action},
                                   {"Content-Type", "application/x-amz-json-1.0"}};
    Answer answer;
    const auto answered = [&] {
      answer = Http(ports_[node]).request("POST", "/", body, headers).value_or(Answer{});
      return answer.status != 0 && answer.status < 500;
    };
    EXPECT_TRUE(soon(answered, 60s, 50ms) && answer.status == 200) << action << ": " << answer.body;
    return answer.body;
  }

  // Idle workers take all that the queue offers.
  void receive_all(std::size_t node) {
    while (!HasFailure()) {
      const std::string body = call(node, "ReceiveMessage", R"("VisibilityTimeout":900)");
      const std::string job = text_field(body, "Body");
      if (job.empty()) return;
      EXPECT_TRUE(started_.insert(job).second) << job << " runs twice";
      handles_.push_back(cat(R"("ReceiptHandle":")", text_field(body, "ReceiptHandle"), '"'));
    }
  }

  // Starts two jobs on each partition. Only the native API can name a partition.
  void start_jobs(std::size_t node) {
    const std::size_t total = started_.size() + 6;
    for (std::size_t job = started_.size(); job < total; ++job) {
      const auto sent = cluster_.node(node).client().post(
          cat("/v1/topics/jobs/produce?partition=", job % 3), cat("job-", job));
      ASSERT_EQ(sent.value_or(Answer{}).status, 202);
    }
    const auto all_started = [&] {
      receive_all(node);
      return started_.size() == total || HasFailure();
    };
    ASSERT_TRUE(soon(all_started, 60s, 20ms));
  }

  // Every worker extends its lease, and the `finished` oldest delete their messages.
  void work(std::size_t node, std::size_t finished) {
    receive_all(node);
    for (const std::string& handle : handles_)
      call(node, "ChangeMessageVisibility", handle + R"(,"VisibilityTimeout":900)");
    for (; finished > 0 && !handles_.empty(); --finished) {
      call(node, "DeleteMessage", handles_.front());
      handles_.erase(handles_.begin());
    }
  }

  Cluster cluster_{3};
  const std::vector<std::uint16_t> ports_ = free_ports(3);
  std::set<std::string> started_;
  std::vector<std::string> handles_;  // of the running jobs, as JSON members
};

TEST_F(LongSqsJobs, EachNodeRestartedInTurn_NoJobRunsTwiceAndEveryDeleteWorks) {
  for (std::size_t i = 0; i < 3; ++i)
    cluster_.node(i).env()["NARAD_SQS_ADDR"] = cat("127.0.0.1:", ports_[i]);
  ASSERT_TRUE(cluster_.start()) << cluster_.why();
  const Result<void> created = create_with_copies(cluster_, "jobs", 3, R"("partitions":3)");
  ASSERT_TRUE(created) << created.error().text();
  for (std::size_t i = 0; i < 3; ++i) {
    SCOPED_TRACE(cat("restarting ", Cluster::id(i)));
    ASSERT_TRUE(soon([&] { return can_lose_a_node(cluster_, "jobs"); }, 120s, 50ms));
    ASSERT_NO_FATAL_FAILURE(start_jobs((i + 1) % 3));
    ASSERT_EQ(cluster_.node(i).terminate(60s).value_or(Exit{}).code, 0);
    work((i + 2) % 3, 1);
    ASSERT_TRUE(cluster_.node(i).start()) << cluster_.node(i).why();
    work(i, 1);
  }
  // A repeated job would come before these.
  ASSERT_NO_FATAL_FAILURE(start_jobs(0));
  work(1, handles_.size());
  // SQS also confirms a delete that has no effect.
  std::string counts;
  const auto is_empty = [&] {
    counts = call(2, "GetQueueAttributes", R"("AttributeNames":["All"])");
    return text_field(counts, "ApproximateNumberOfMessages") == "0" &&
           text_field(counts, "ApproximateNumberOfMessagesNotVisible") == "0";
  };
  EXPECT_TRUE(soon(is_empty, 60s, 100ms)) << counts;
}

}  // namespace
}  // namespace narad::e2e
