// Runs docs/getting-started.md, and on its cluster the pages that have no test file of their own.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cmd/narad/e2e/manual_page_for_test.h"
#include "pkg/base/text.h"

namespace narad::e2e {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

TEST(GettingStarted, EveryCommandOfTheTour_Works) {
  const Ran ran = run_with_own_addresses(commands_of("docs/getting-started.md"));
  EXPECT_EQ(ran.exit.code, 0) << ran.out << ran.err;
  EXPECT_THAT(ran.out, HasSubstr(R"("replication_factor": 3)"));
  for (int task = 1; task <= 8; ++task) {
    EXPECT_THAT(ran.out, HasSubstr(cat(R"(working on {"task":)", task)));
  }
  EXPECT_THAT(ran.out, HasSubstr("missing_replicas"));
  EXPECT_THAT(ran.out, HasSubstr("n4 exited with status 77"));
  EXPECT_THAT(ran.err, HasSubstr("verify: 20000 accepted, 20000 delivered, 0 lost"));
  EXPECT_THAT(ran.err, Not(HasSubstr("the proxy was not checked")));
}

TEST(MovingPartitions, CommandsOfTheManual_Work) {
  const Ran ran = run_on_manual_cluster("docs/operate/moves.md");
  EXPECT_EQ(ran.exit.code, 0) << ran.out << ran.err;
  EXPECT_THAT(ran.out, HasSubstr("parcels/0 is on n2"));
  EXPECT_THAT(ran.out, HasSubstr("gentle"));
}

TEST(Schemas, CommandsOfTheManual_Work) {
  const Ran ran = run_on_manual_cluster("docs/schemas.md");
  EXPECT_EQ(ran.exit.code, 0) << ran.out << ran.err;
  EXPECT_THAT(ran.err, HasSubstr(R"(at /email: is "ada", which does not have the format "email")"));
  EXPECT_THAT(ran.err, HasSubstr(R"(/properties/id/type ("integer") allows fewer values)"));
  EXPECT_THAT(ran.out, HasSubstr("\"strict\""));
}

TEST(FairTopics, CommandsOfTheManual_Work) {
  const Ran ran = run_on_manual_cluster("docs/fair.md");
  EXPECT_EQ(ran.exit.code, 0) << ran.out << ran.err;
  EXPECT_THAT(ran.out, ::testing::ContainsRegex("1001 .*big-customer.*urgent.*small-customer"));
}

TEST(ShortExamples, OneAfterTheOtherOnOneCluster_Work) {
  PageOptions options;
  options.sections = {"Users and grants", "Access keys", "Save a login for the CLI"};
  options.setup = commands_of("docs/work-queue.md") + commands_of("docs/cluster-api.md") +
                  commands_of("docs/sqs.md") + R"sh(
curl -sS --fail-with-body --cacert "$AWS_CA_BUNDLE" "$AWS_ENDPOINT_URL_SQS/" \
  --aws-sigv4 "aws:amz:$AWS_DEFAULT_REGION:sqs" -u "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" \
  -H 'Content-Type: application/x-amz-json-1.0' -H 'X-Amz-Target: AmazonSQS.CreateQueue' \
  -d '{"QueueName":"shop-orders"}'
)sh";
  const Ran ran = run_on_manual_cluster("docs/operate/security.md", options);
  EXPECT_EQ(ran.exit.code, 0) << ran.out << ran.err;
  for (const char* expected :
       {R"({"job":1})", R"("max_bytes_per_second":50000000)", "/000000000000/shop-orders",
        R"("username": "billing")", "secret_access_key"}) {
    EXPECT_THAT(ran.out, HasSubstr(expected));
  }
}

TEST(LostAdminPassword, CommandsOfTheManual_SetANewOne) {
  PageOptions options;
  options.sections = {"Reset a lost admin password"};
  // `sudo` acts on n1's files, and starts the node in the background. The last step logs in to n2.
  options.setup = R"sh(
kill ${pid[1]}; wait ${pid[1]}
sudo() {
  local words=("${@/#\/etc/$PWD/n1/etc}")
  if [ "$1" != -u ]; then "${words[@]}"; return; fi
  env "${words[@]:2}" >>n1.log 2>&1 &
  until curl -sf --cacert "$ca" "$url/readyz"; do sleep 0.1; done
}
trap 'until curl -sf --cacert "$ca" -u admin:NEW https://127.0.0.2:7942/v1/whoami || ((SECONDS > 100)); do sleep 0.2; done
  kill -9 $(jobs -p)' EXIT
)sh";
  const Ran ran = run_on_manual_cluster("docs/operate/security.md", options);
  EXPECT_EQ(ran.exit.code, 0) << ran.out << ran.err;
  EXPECT_THAT(ran.out, HasSubstr(R"("username":"admin")"));
}

}  // namespace
}  // namespace narad::e2e
