// Each rule against a planted violation, and against the nearest thing that is allowed.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "internal/testing/tidy/tidy.h"

namespace narad::tidy {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

std::vector<std::size_t> lines(const Findings& findings) {
  std::vector<std::size_t> out;
  for (const Finding& f : findings) out.push_back(f.line);
  return out;
}
Findings doors(std::string path, std::string text) {
  return check_banned_calls({{std::move(path), std::move(text)}});
}

TEST(CodeText, CommentsAndLiterals_AreBlankedButLinesStay) {
  EXPECT_EQ(code_only("a; // b\n\"c\" /* d\n */ e 'f' 1'000"),
            "a;     \n\" \"     \n    e ' ' 1'000");
  EXPECT_EQ(code_only("R\"x(getenv \")\" )x\" y").find("getenv"), std::string::npos);
  EXPECT_THAT(code_only("\"\\\"\" z"), HasSubstr("z"));
}

TEST(BannedCalls, EveryKindOfForbiddenName_IsFoundOnItsLine) {
  Findings found = doors("internal/x/x.cpp",
                         "auto t = std::chrono::steady_clock::now();\n"
                         "std::this_thread::sleep_for(1s);\n"
                         "std::random_device d;\n"
                         "int r = rand();\n"
                         "auto p = getenv(\"A\");\n"
                         "int fd = ::open(path, 0);\n"
                         "std::ifstream in(path);\n"
                         "std::filesystem::remove(path);\n"
                         "asio::ip::tcp::socket s(loop);\n"
                         "std::thread w;\n"
                         "std::mutex m;\n"
                         "auto f = std::async(job);\n"
                         "asio::steady_timer timer(loop);\n"
                         "tcp::resolver names(loop);\n"
                         "getaddrinfo(a, b, c, d);\n"
                         "auto* u = getpwnam(\"u\");\n"
                         "asio::co_spawn(loop, task(), asio::detached);\n"
                         "beast::tcp_stream stream(loop);\n"
                         "return time(nullptr);\n"
                         "std::exit(1);\n"
                         "int s2 = ::socket(1, 2, 3);\n");
  std::vector<std::size_t> expected;
  for (std::size_t line = 1; line <= 21; ++line) {
    expected.push_back(line);
    if (line == 17) expected.push_back(line);  // two names
  }
  EXPECT_EQ(lines(found), expected) << to_text(found);
}

TEST(BannedCalls, NamesThatOnlyLookAlike_Pass) {
  EXPECT_THAT(doors("internal/x/x.cpp",
                    "// std::thread and getenv\n"
                    "auto s = \"std::mutex\";\n"
                    "auto f = fs.open(path, OpenMode::read);\n"
                    "Result<void> open(std::string path);\n"
                    "Mutex mutex(env);\n"
                    "co_await sleep_for(env, d);\n"
                    "UnixMillis time(5);\n"
                    "row.time(3);\n"
                    "co_await narad::connect(env, to);\n"
                    "int socket = 1; thread(1);\n"
                    "Log::open(path);\n"),
              IsEmpty());
}

TEST(BannedCalls, ForbiddenHeaders_AreFound) {
  EXPECT_THAT(lines(doors("pkg/x/x.h",
                          "#pragma once\n#include <thread>\n#include <string>\n"
                          "#include <sys/socket.h>\n#  include <boost/asio/ip/tcp.hpp>\n")),
              ElementsAre(2, 4, 5));
}

TEST(BannedCalls, RealDoorsAndCommands_MayNameTheOutside) {
  std::string text = "#include <thread>\nstd::thread t; auto e = getenv(\"A\");\n";
  EXPECT_THAT(doors("pkg/env/real/x.cpp", text), IsEmpty());
  EXPECT_THAT(doors("cmd/narad/x.cpp", text), IsEmpty());
}

TEST(BannedCalls, Tests_MayReadTestdataButNotSleep) {
  Findings found = doors("pkg/x/x_test.cpp",
                         "#include <fstream>\nstd::ifstream in(\"testdata/a\");\n"
                         "std::this_thread::yield();\n");
  EXPECT_THAT(lines(found), ElementsAre(3));
  EXPECT_THAT(doors("pkg/x/x_bench.cpp", "auto t = std::chrono::steady_clock::now();\n"),
              IsEmpty());
}

const LinkGraph kGraph = parse_link_graph(
    "pkg/base:  | \npkg/env: pkg/base | \npkg/sim: pkg/env | \npkg/env/real: pkg/env | \n"
    "internal/a: pkg/env;internal/b | pkg/sim\ninternal/b: pkg/base | \n");
Findings includes(std::string path, std::string text) {
  return check_includes({{std::move(path), std::move(text)}}, kGraph);
}

TEST(LinkGraph, LinesOfABuild_Parse) {
  EXPECT_EQ(kGraph.directories.size(), 6u);
  EXPECT_THAT(kGraph.directories.at("internal/a").deps, ElementsAre("pkg/env", "internal/b"));
  EXPECT_THAT(kGraph.directories.at("internal/a").test_deps, ElementsAre("pkg/sim"));
}

std::vector<std::string> outside_their_layer(std::string_view link_graph) {
  std::vector<std::string> directories;
  for (const Finding& f : check_layers(parse_link_graph(link_graph))) directories.push_back(f.path);
  return directories;
}

TEST(Layers, DependencyOnAHigherFolder_IsFoundButProgramsAndTestsPass) {
  EXPECT_THAT(outside_their_layer("cmd/narad: internal/node | \n"
                                  "internal/core/model: pkg/base | internal/node\n"
                                  "internal/node: internal/frontend/api | \n"
                                  "internal/offline/fsck: internal/offline/salvage | \n"
                                  "internal/offline/salvage: internal/frontend/api | \n"
                                  "internal/placement/moves/host: internal/node | \n"),
              ElementsAre("internal/offline/salvage", "internal/placement/moves/host"));
}

TEST(Layers, LibraryOutsideEveryFolder_IsFound) {
  EXPECT_THAT(outside_their_layer("internal/nodes: pkg/base | \n"), ElementsAre("internal/nodes"));
}

TEST(Includes, UndeclaredDirectory_IsFoundAndTransitiveOnePasses) {
  EXPECT_THAT(lines(includes("internal/a/x.cpp",
                             "#include \"internal/a/x.h\"\n#include \"pkg/base/ids.h\"\n"
                             "#include \"internal/c/y.h\"\n#include \"pkg/sim/sim.h\"\n")),
              ElementsAre(3, 4));
}

TEST(Includes, TestDependency_IsForTestsOnly) {
  EXPECT_THAT(includes("internal/a/x_test.cpp", "#include \"pkg/sim/sim.h\"\n"), IsEmpty());
  EXPECT_THAT(includes("internal/a/test_x.h", "#include \"pkg/sim/sim.h\"\n"), IsEmpty());
  EXPECT_THAT(lines(includes("internal/a/x.cpp", "#include \"pkg/sim/sim.h\"\n")), ElementsAre(1));
  EXPECT_THAT(lines(includes("internal/a/x.cpp", "#include \"internal/a/test_x.h\"\n")),
              ElementsAre(1));
  EXPECT_THAT(includes("internal/a/x_test.cpp", "#include \"internal/a/test_x.h\"\n"), IsEmpty());
}

TEST(Includes, ForbiddenDirections_AreFound) {
  EXPECT_THAT(lines(includes("pkg/env/x.h", "#include \"internal/b/y.h\"\n")), ElementsAre(1));
  EXPECT_THAT(lines(includes("internal/a/x.h", "#include \"cmd/narad/y.h\"\n")), ElementsAre(1));
  EXPECT_THAT(lines(includes("pkg/sim/x.h", "#include \"pkg/env/real/y.h\"\n")), ElementsAre(1));
  EXPECT_THAT(lines(includes("pkg/env/real/x.h", "#include \"pkg/sim/y.h\"\n")), ElementsAre(1));
}

TEST(Includes, NotNamedFromTheRoot_IsFound) {
  EXPECT_THAT(lines(includes("internal/a/x.h", "#include \"x.h\"\n#include <pkg/base/ids.h>\n")),
              ElementsAre(1, 2));
}

TEST(Cores, AsioThroughAHeader_IsFoundAtTheIncludeOfTheCore) {
  Tree tree = {{"internal/a/core.h", "#pragma once\n#include \"internal/a/mid.h\"\n"},
               {"internal/a/mid.h", "#include <boost/asio/post.hpp>\n"},
               {"internal/a/runner.h", "#include <boost/asio/post.hpp>\n"}};
  Findings found = check_cores(tree, "# cores\ninternal/a/core.h\n");
  ASSERT_THAT(lines(found), ElementsAre(2));
  EXPECT_THAT(found[0].text, HasSubstr("through internal/a/mid.h"));
}

TEST(Cores, FileDoorAndSqlite_AreFound) {
  Tree tree = {{"internal/a/core.cpp", "#include \"pkg/env/fs.h\"\n#include <sqlite3.h>\n"}};
  EXPECT_THAT(lines(check_cores(tree, "internal/a/*")), ElementsAre(1, 2));
}

TEST(Cores, ListedButMissingFile_IsFound) {
  EXPECT_EQ(check_cores({}, "internal/a/gone.h").size(), 1u);
}

TEST(Shape, HeaderWithoutPragma_IsFound) {
  EXPECT_THAT(lines(check_shape({{"pkg/x/x.h", "// text\n#pragma once\n"}})), ElementsAre(1));
  EXPECT_THAT(check_shape({{"pkg/x/x.h", "#pragma once\n// text\n"}}), IsEmpty());
}

TEST(Shape, FileOverTheLimit_IsFound) {
  std::string text;
  for (std::size_t i = 0; i < kLinesMax; ++i) text += "x;\n";
  EXPECT_THAT(check_shape({{"pkg/x/x.cpp", text}}), IsEmpty());
  EXPECT_EQ(check_shape({{"pkg/x/x.cpp", text + "x;\n"}}).size(), 1u);
}

TEST(Words, UnfinishedWorkAndMachinePaths_AreFound) {
  Findings found = check_words({{"pkg/x.md", std::string("fine\n// TO") + "DO later\n/ho" +
                                                 "me/me/x\nTO" + "DOS is another word\n"}});
  EXPECT_THAT(lines(found), ElementsAre(2, 3));
}

TEST(Readmes, DirectoryWithSourcesAndNoReadme_IsFound) {
  Findings found =
      check_readmes({{"pkg/x/x.h", ""}, {"pkg/y/y.h", ""}, {"pkg/y/README.md", "y\n"}});
  ASSERT_EQ(found.size(), 1u);
  EXPECT_EQ(found[0].path, "pkg/x");
}

TEST(TestNames, TooShortDisabledOrOverloadedNames_AreFound) {
  std::string text =
      "TEST(Log, Works) {}\n"
      "TEST(Log, TornTail_IsDropped) {}\n"
      "TEST(Log, TornTailIsDropped) {}\n"
      "TEST(Log, DISABLED_TornTail_IsDropped) {}\n"
      "TEST_F(Move, OWN_1_OWN_2_OWN_3_holds) {}\n"
      "TEST_F(Move, OWN_1_OWN_2_OWN_3_OWN_4_holds) {}\n";
  EXPECT_THAT(lines(check_test_names({{"pkg/x/x_test.cpp", text}})), ElementsAre(1, 4, 6));
}

// Returns a function body of that many lines.
std::string body_of(std::size_t length, const std::string& statement = "if (x) y();") {
  std::string body = "{\n";
  for (std::size_t i = 2; i < length; ++i) body += statement + "\n";
  return body + "}\n";
}

TEST(FunctionLengths, OneLineAboveTheLimit_IsNamedWhereverItIsDefined) {
  for (const std::string head :
       {"void f() ", "namespace n { class C { int f(D d = {}) const ", "C::C() : a_{1}, b_{2} "}) {
    const auto found = [&](std::size_t length) {
      return lines(check_function_lengths({{"pkg/x/x.cpp", head + body_of(length)}}));
    };
    EXPECT_THAT(found(kFunctionLinesMax), IsEmpty()) << head;
    EXPECT_THAT(found(kFunctionLinesMax + 1), ElementsAre(1)) << head;
  }
}

TEST(FunctionLengths, TablesTestsAndClasses_MayBeLonger) {
  EXPECT_THAT(check_function_lengths(
                  {{"pkg/x/x.cpp", "void f() " + body_of(99, "add(1);")},
                   {"pkg/x/x_test.cpp", "void f() " + body_of(99)},
                   {"pkg/x/x.h", "void f(); class C " + body_of(99, "void g() { if (x) y(); }")}}),
              IsEmpty());
}

TEST(Metrics, FamilyThatIsOnlyMentioned_IsNamed) {
  const Tree tree{
      {"internal/core/metrics/narad_metrics.cpp", R"(add("a", gauge); add("b", gauge);)"},
      {"internal/x/x.cpp", "r.gauge(\n \"a\").set(1); r.clear(\"b\"); // r.gauge(\"b\")\n"},
      {"internal/x/x_test.cpp", R"(r.gauge("b").set(1);)"}};
  EXPECT_THAT(check_metrics(tree),
              ElementsAre(::testing::Field(&Finding::text, "b is fed nowhere")));
  EXPECT_EQ(check_metrics({}).size(), 1u) << "the declarations have moved";
}

TEST(LogLines, WarningWithoutExplanation_IsNamed) {
  const std::string source =
      "// Operator: Free space.\n"
      "NARAD_LOG_WARN(env.log, \"disk is full\");\n"
      "NARAD_LOG_WARN(env.log, \"disk is full\");\n"
      "NARAD_LOG_ERROR(env.log, \"disk is full\");\n"
      "// An ordinary comment.\n"
      "NARAD_LOG_WARN(log, \"a copy was lost\");\n"
      "NARAD_LOG_INFO(log, \"all is well\");\n"
      "// NARAD_LOG_WARN(log, \"not code\");\n"
      "NARAD_LOG_WARN(log, text);\n"
      "NARAD_LOG(log, level, \"at any level\");\n"
      "LogRecord record{LogLevel::warn, \"without a macro\"};\n"
      "#define NARAD_LOG_WARN(sink, ...) NARAD_LOG(sink, __VA_ARGS__)\n";
  const Findings found = check_log_lines({{"pkg/x/x.cpp", source}, {"pkg/x/x_test.cpp", source}});
  EXPECT_THAT(lines(found), ElementsAre(4, 6, 9, 10, 11)) << to_text(found);
}

TEST(LogLines, SecondOrStrayExplanation_IsNamed) {
  const std::string source =
      "// Operator: Free space.\n"
      "NARAD_LOG_WARN(log, \"disk is full\");\n"
      "// Operator: Add a disk.\n"
      "NARAD_LOG_WARN(log, \"disk is full\");\n"
      "// Operator: Its call was removed.\n"
      "return;\n";
  EXPECT_THAT(lines(check_log_lines({{"internal/x/x.cpp", source}})), ElementsAre(4, 5));
}

TEST(LogLines, WrappedMessageAndExplanation_AreJoined) {
  const std::string source =
      "  // For developers.\n"
      "  // Operator: Salvage\n"
      "  // the copy.\n"
      "  if (first) NARAD_LOG_ERROR(env.log,\n"
      "                  \"a copy is \"\n"
      "                  \"in \\\"quarantine\\\"\", {\"path\", p});\n";
  const std::vector<LogCall> calls = log_calls_of({{"cmd/narad/x.cpp", source}});
  ASSERT_EQ(calls.size(), 1u);
  EXPECT_EQ(calls[0].level, "ERROR");
  EXPECT_EQ(calls[0].message, "a copy is in \"quarantine\"");
  EXPECT_EQ(calls[0].explanation, "Salvage the copy.");
}

TEST(Links, MissingFileOrHeading_IsFound) {
  const std::string page =
      "# Top\n"
      "[a](../b.md#top) [b](#top) [c](../a) [d](../a/) ![e](p.png \"title\") [f](https://h/x.md)\n"
      "[a](b.md)\n"
      "[a](../b.md#bottom)\n"
      "[a](#bottom)\n"
      "[a](../../b.md)\n"
      "[name]: gone.md\n"
      "<img src=\"gone.png\">\n"
      "[`code`](gone.md)\n";
  const Findings found = check_links({{"a/a.md", page}, {"a/p.png", ""}, {"b.md", "# Top\n"}});
  EXPECT_THAT(lines(found), ElementsAre(3, 4, 5, 6, 7, 8, 9)) << to_text(found);
}

TEST(Links, Code_HasNoLinksAndNoHeadings) {
  const std::string page =
      "`[a](gone.md)` and ``a ` [a](gone.md)``\n"
      "  ````sh\n"
      "```\n"
      "# comment [a](gone.md)\n"
      "  ````\n"
      "[a](#comment-a)\n";
  EXPECT_THAT(lines(check_links({{"a.md", page}})), ElementsAre(6));
}

TEST(Links, Anchors_FollowTheRulesOfGitHub) {
  const std::string page =
      "## A node's `min_in_sync`, 2.0 — or [more](a.md)?\n"
      "## Twice\n"
      "### Twice ###\n"
      "[a](#a-nodes-min_in_sync-20--or-more) [b](#twice) [c](#twice-1)\n"
      "[d](#twice-2)\n"
      "[e](#Twice)\n";
  EXPECT_THAT(lines(check_links({{"a.md", page}})), ElementsAre(5, 6));
}

TEST(Links, MentionOfAMissingPage_IsFound) {
  const std::string manual = "docs/";  // apart, so that this file passes the rule
  const std::string script = "# See " + manual + "a.md, and cmd/narad-" + manual + "README.md.\n" +
                             "cat " + manual + "operate/gone.md\n" + "url=file:///usr/" + manual +
                             "a.md#gone\n";
  const Tree tree{
      {manual + "a.md", "# A\n"}, {"dev", script}, {"x/README.md", "`" + manual + "b.md`\n"}};
  EXPECT_THAT(lines(check_links(tree)), ElementsAre(2, 3, 1));
}

TEST(Links, FromTheManualIntoTheSources_AreFound) {
  const std::string manual = "docs/";  // apart, so that this file passes the rule
  const std::string page =
      "[a](../README.md) `x/README.md` `README.md`\n"
      "[b](../x/README.md)\n"
      "`gone/README.md`\n";
  const Tree tree{{manual + "a.md", page},
                  {"README.md", "[a](" + manual + "a.md)\n\n\n[b](x)\n"},
                  {"x/README.md", "[a](../" + manual + "a.md)\n"}};
  EXPECT_THAT(lines(check_links(tree)), ElementsAre(2, 3, 4));
}

TEST(FeatureLevels, GatesOfOldLevels_AreFoundOutsideTheReplay) {
  const std::string code =
      "bool a = state.feature_level >= 13;\n"
      "constexpr int kLeasesFeatureLevel = 14;\n"
      "bool b = local.feature_level() < 5;\n"
      "int c = kBaseFeatureLevel;\n"
      "constexpr int kNewFeatureLevel = 99;\n"
      "bool d = row.feature_level == 0 || state.feature_level < kNewFeatureLevel;\n";
  const Tree tree{{"internal/a/a.cpp", code},
                  {"internal/a/a_test.cpp", code},
                  {"internal/cluster/metastore/rules/earlier_levels.h", code}};
  EXPECT_THAT(lines(check_feature_levels(tree)), ElementsAre(1, 2, 3, 4));
}

TEST(GuardedCalls, CallOfTheBrokerInARoute_IsFound) {
  const std::string code =
      "auto a = context.broker.delete_topic(name);\n"
      "auto b = guard.delete_topic(name);\n"
      "auto c = context_->broker.alter_topic(name, patch);\n";
  const Tree tree{{"internal/frontend/api/a.cpp", code},
                  {"internal/frontend/api/topics/loss_guard.cpp", code},
                  {"internal/frontend/sqs/a.cpp", code}};
  EXPECT_THAT(lines(check_guarded_calls(tree)), ElementsAre(1, 3));
}

TEST(Requirements, IdsInTestNames_AreHeldAgainstTheList) {
  Tree tree = {{"internal/a/a_test.cpp",
                "TEST(Freeze, FRZ_1_arms_one_partition) {}\n"
                "TEST(Sweep, SWP_6a_quarantines) {}\n"
                "TEST(Freeze, FRZ_99_is_unknown) {}\n"
                "TEST(Other, ABC_1_is_no_area_of_the_list) {}\n"}};
  Coverage c = cover_requirements(tree, "# list\nFRZ-1 one\nFRZ-2 two\nSWP-6a six\n");
  EXPECT_THAT(c.listed, ElementsAre("FRZ-1", "FRZ-2", "SWP-6a"));
  EXPECT_THAT(c.uncovered, ElementsAre("FRZ-2"));
  EXPECT_THAT(lines(c.findings), ElementsAre(3));
}

}  // namespace
}  // namespace narad::tidy
