#pragma once
// Runs each job as one POST to an application, on a new connection. It follows no redirect, and
// never has the broker's login.
#include <memory>
#include <string>
#include <string_view>

#include "cmd/narad/work/error_output.h"
#include "cmd/narad/work/job_runner.h"

namespace narad::cli::work {

// Fails unless `url` begins with http://. The references must outlive the runner.
Result<std::unique_ptr<JobRunner>> make_post_runner(Env& env, const ErrorOutput& output,
                                                    std::string_view url, std::string content_type);

}  // namespace narad::cli::work
