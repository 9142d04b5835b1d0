#include "pkg/objstore/minio_for_test.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <vector>

#include "pkg/base/shorten.h"
#include "pkg/base/text.h"
#include "pkg/env/real/runtime.h"
#include "pkg/objstore/s3_request.h"

namespace narad::objstore {
namespace {

// Returns a null-terminated list that points into `words`.
std::vector<char*> pointers_to(std::vector<std::string>& words) {
  std::vector<char*> pointers;
  for (std::string& word : words) pointers.push_back(word.data());
  pointers.push_back(nullptr);
  return pointers;
}

Result<std::uint16_t> unused_port(Env& env) {
  NARAD_TRY(const auto listener, env.net.listen(Endpoint{"127.0.0.1", 0}));
  return listener->local().port;
}

// Returns the status of a call on the bucket, or 0 if the server does not respond.
Task<int> call_bucket(Env& env, Settings settings, http::Method method) {
  const S3Target target = s3_target(settings).value();
  const Credentials credentials{settings.access_key_id, settings.secret_access_key, ""};
  auto request = signed_request({.method = method}, target, credentials, env.clock.wall_millis());
  http::Client client(env);
  Endpoint to{target.host, target.port};
  const auto response = co_await client.request(std::move(to), std::move(request),
                                                Deadline::after(env, std::chrono::seconds(30)));
  co_return response ? response.value().status : 0;
}

// Tries once to create the bucket, and returns 0 if the server is ready. After a failure, it
// pauses before it returns. MinIO serves its root user before it has loaded its region and its
// users. Until then, it accepts any region, and responds to an unknown key with 503.
Task<int> prepare(Env& env, Settings settings) {
  Settings wrong_region = settings;
  wrong_region.region = "eu-north-1";
  Settings wrong_key = settings;
  wrong_key.access_key_id = "unknown-user";
  const int created = co_await call_bucket(env, settings, http::Method::put);
  if ((created == 200 || created == 409) &&
      co_await call_bucket(env, wrong_region, http::Method::get) == 400 &&
      co_await call_bucket(env, wrong_key, http::Method::get) == 403)
    co_return 0;
  co_await sleep_for(env, std::chrono::milliseconds(50));
  co_return 1;
}

}  // namespace

std::string Minio::program() {
  const char* path = std::getenv("NARAD_MINIO");
  return path == nullptr ? "" : path;
}

Result<std::unique_ptr<Minio>> Minio::start() {
  if (program().empty()) return Error(Errc::unavailable, std::string(kHowToGet));
  RuntimeOptions options;
  options.blocking_threads = 1;
  Runtime runtime(options);
  Env& env = runtime.env();
  std::unique_ptr<Minio> minio(new Minio());
  minio->secret_ = cat("secret-", env.random.next());
  const std::string directory =
      std::filesystem::temp_directory_path() / cat("narad-minio-", env.random.next());
  NARAD_TRY(env.fs.mkdir(directory));
  minio->directory_ = directory;
  const Deadline deadline = Deadline::after(env, std::chrono::minutes(2));
  // The server exits if another process has taken the port in the meantime.
  for (int launches = 0; launches < 3 && !deadline.passed(env); ++launches) {
    NARAD_TRY(const std::uint16_t port, unused_port(env));
    NARAD_TRY(minio->launch(port));
    while (!minio->has_exited() && !deadline.passed(env)) {
      if (runtime.run(prepare(env, minio->settings())) == 0) return minio;
    }
  }
  NARAD_TRY(const Bytes log, read_file(env.fs, directory + "/log", 1u << 20));
  return Error(Errc::unavailable,
               cat(program(), " did not start; its output: ", abridged(as_chars(log), 4000)));
}

Result<void> Minio::launch(std::uint16_t port) {
  port_ = port;
  const Settings root = settings();
  std::vector<std::string> arguments = {program(), "server", "--address", cat("127.0.0.1:", port),
                                        directory_ + "/data"};
  // Without a region, MinIO accepts signatures for any region.
  std::vector<std::string> variables = {"MINIO_UPDATE=off",
                                        "MINIO_CALLHOME_ENABLE=off",
                                        "MINIO_BROWSER=off",
                                        "MINIO_SITE_REGION=" + root.region,
                                        "MINIO_ROOT_USER=" + root.access_key_id,
                                        "MINIO_ROOT_PASSWORD=" + root.secret_access_key,
                                        "HOME=" + directory_,
                                        "PATH=/usr/bin:/bin"};
  const std::vector<char*> argv = pointers_to(arguments);
  const std::vector<char*> envp = pointers_to(variables);
  const std::string log = directory_ + "/log";
  pid_ = ::fork();
  if (pid_ < 0) return Error::system(errno, "start MinIO");
  if (pid_ > 0) return ok();
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  const int output = ::open(log.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
  ::dup2(output, STDOUT_FILENO);
  ::dup2(output, STDERR_FILENO);
  ::execve(argv[0], argv.data(), envp.data());
  ::_exit(127);
}

bool Minio::has_exited() {
  if (pid_ > 0 && ::waitpid(pid_, nullptr, WNOHANG) == pid_) pid_ = -1;
  return pid_ < 0;
}

void Minio::kill() {
  if (pid_ < 0) return;
  ::kill(pid_, SIGKILL);
  while (::waitpid(pid_, nullptr, 0) < 0 && errno == EINTR) {
  }
  pid_ = -1;
}

Minio::~Minio() {
  kill();
  std::error_code ignored;
  // Proof: start() has created the directory for this object alone.
  if (!directory_.empty()) std::filesystem::remove_all(directory_, ignored);
}

Settings Minio::settings(std::string_view prefix) const {
  return {.store = cat("s3://", kBucket, '/', prefix),
          .endpoint = cat("http://127.0.0.1:", port_),
          .region = "us-east-1",
          .access_key_id = "narad-test-user",
          .secret_access_key = secret_};
}

}  // namespace narad::objstore
