// `narad cluster verify`.
#include <utility>
#include <vector>

#include "cmd/narad/cluster/commands.h"
#include "cmd/narad/cluster/verify_report.h"
#include "cmd/narad/common/flags.h"
#include "cmd/narad/common/operator.h"
#include "pkg/base/text.h"
#include "pkg/http/query.h"

namespace narad::cli {
namespace {

Task<Result<std::vector<client::TopicInfo>>> topics_to_verify(Session& s) {
  if (s.args.operand_count() == 0) {
    NARAD_CO_TRY(auto topics, co_await s.client.all_topics());
    std::erase_if(topics, [](const auto& topic) { return topic.replication_factor < 2; });
    co_return topics;
  }
  NARAD_CO_TRY(client::TopicInfo topic, co_await s.client.topic(s.args.operand(0)));
  if (topic.replication_factor < 2)
    co_return refuse(cat("topic ", topic.name, " has one copy, so there is nothing to compare"));
  co_return std::vector<client::TopicInfo>{std::move(topic)};
}

// Adds all pages of one partition to the report.
Task<Result<void>> verify_pages(Session& s, std::string route, VerifyReport& report,
                                Nanos& progress_at) {
  for (std::string target = route;;) {
    if (s.env.clock.mono() >= progress_at) {
      print_err(s.terminal, report.progress());
      progress_at = s.env.clock.mono() + kProgressEvery;
    }
    NARAD_CO_TRY(auto answer, co_await s.client.call(client::kOk, http::Method::post, target));
    NARAD_CO_TRY(const std::string token, report.add_page(std::move(answer.body)));
    if (token.empty()) co_return ok();
    target = cat(route, "?page_token=", http::encode_component(token));
  }
}

Task<Result<VerifyReport>> verify_topics(Session& s) {
  NARAD_CO_TRY(const auto topics, co_await topics_to_verify(s));
  VerifyReport report;
  Nanos progress_at = s.env.clock.mono() + kProgressEvery;
  bool first = true;
  for (const client::TopicInfo& topic : topics) {
    for (std::uint32_t partition = 0; partition < topic.partitions; ++partition) {
      report.begin(topic.name, partition);
      std::string route = cat("/v1/cluster/partitions/", http::encode_component(topic.name), '/',
                              partition, "/verify");
      const auto done = co_await verify_pages(s, std::move(route), report, progress_at);
      // A refusal of the first request, as for a missing right, would repeat for every partition.
      const bool may_give_up = std::exchange(first, false) && !report.different();
      if (done) continue;
      if (may_give_up && !is_retryable(done.error())) co_return done.error();
      report.add_failure(done.error());
    }
  }
  co_return report;
}

// Status 1 means a difference, so a refused request has status 3 here.
Task<Result<int>> verify_cluster(Session& s) {
  if (s.args.operand_count() > 0 && s.args.operand(0).empty())
    co_return usage(s, "TOPIC must not be empty: omit it to compare all topics");
  const Result<VerifyReport> found = co_await verify_topics(s);
  if (!found) {
    complain(s.terminal, with_missing_name(found.error(), s.args).text());
    co_return kUnknown;
  }
  if (wants_text(s)) {
    print_out(s.terminal, found.value().text());
  } else {
    print_json(s.terminal, found.value().json());
  }
  if (found.value().different()) co_return kRefused;
  co_return found.value().incomplete() ? kUnknown : 0;
}

int cluster_verify(const Arguments& a, Terminal& t) { return run_session(a, t, verify_cluster); }

}  // namespace

CommandSpec verify_replicas_command() {
  return {.name = "verify",
          .operands = "[TOPIC]",
          .operands_max = 1,
          .summary = "Compare the replicas of partitions",
          .details =
              "The command checks every replicated partition, or only those of TOPIC. Each in-sync "
              "replica reads its committed records from disk, and the digests of the replicas are "
              "compared. The cluster keeps serving. A replica that is out of sync or is being "
              "added is skipped.\n\n"
              "The command prints each difference with its remedy. A node that finds damage "
              "starts to restore it from another replica.\n\n"
              "Exit status:\n\n"
              "- 0: the replicas are equal.\n"
              "- 1: a replica is damaged or differs.\n"
              "- 3: no difference was found, but a replica could not be compared, or the request "
              "was refused.",
          .flags = {kOutput},
          .connects = true,
          .exit_style = ExitCodeStyle::operators,
          .run = cluster_verify};
}

}  // namespace narad::cli
