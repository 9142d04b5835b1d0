#pragma once
// Runs each job as a command. The payload is its standard input, and never an argument. A job ends
// when its first process exits, and the rest of its process group is then killed.
#include <sys/resource.h>

#include <memory>
#include <string>
#include <vector>

#include "cmd/narad/work/error_output.h"
#include "cmd/narad/work/job_runner.h"

namespace narad::cli::work {

// `open_files` is the jobs' limit on descriptors. Fails if the program is not executable. The
// runner reaps every child of this process, so there must be only one. The references must outlive
// it.
Result<std::unique_ptr<JobRunner>> make_command_runner(Env& env, ErrorOutput& output,
                                                       std::vector<std::string> command,
                                                       rlimit open_files);

}  // namespace narad::cli::work
