// The rules over this repository. Tests run in the root of the source tree, with NARAD_BUILD_DIR in
// their environment.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <sstream>

#include "internal/testing/tidy/tidy.h"

namespace narad::tidy {
namespace {

namespace fs = std::filesystem;

std::string slurp(const fs::path& path) {
  std::ifstream in(path, std::ios::binary);
  std::ostringstream text;
  text << in.rdbuf();
  return text.str();
}

bool is_text(const fs::path& path) {
  constexpr std::string_view kEndings[] = {".h",  ".cpp",  ".txt", ".md",
                                           ".sh", ".json", ".in",  ".service"};
  std::string name = path.filename().string();
  return std::any_of(std::begin(kEndings), std::end(kEndings),
                     [&](std::string_view e) { return name.ends_with(e); }) ||
         name == "dev" || path.parent_path().filename() == ".ci";
}

const Tree& tree() {
  static const Tree kTree = [] {
    Tree files;
    for (const char* top : {"pkg", "internal", "cmd", "docs", "packaging", "man", ".ci"}) {
      if (!fs::exists(top)) continue;
      for (const auto& entry : fs::recursive_directory_iterator(top)) {
        if (entry.is_regular_file() && is_text(entry.path())) {
          files.push_back({entry.path().generic_string(), slurp(entry.path())});
        }
      }
    }
    for (const char* top : {"README.md", "CMakeLists.txt", "dev"})
      files.push_back({top, slurp(top)});
    std::sort(files.begin(), files.end(),
              [](const SourceFile& a, const SourceFile& b) { return a.path < b.path; });
    return files;
  }();
  return kTree;
}

// Returns the files of every kind. Those of testdata/ have no text, except for its READMEs.
Tree every_file() {
  Tree files;
  const auto add = [&files](const fs::directory_entry& entry) {
    if (!entry.is_regular_file()) return;
    const std::string path = entry.path().lexically_normal().generic_string();
    const bool data = path.starts_with("testdata/") || path.ends_with(".pyc");
    files.push_back({path, data && !path.ends_with(".md") ? "" : slurp(path)});
  };
  for (const auto& entry : fs::directory_iterator(".")) add(entry);
  for (const char* top :
       {"pkg", "internal", "cmd", "docs", "packaging", "man", ".ci", "testdata"}) {
    for (const auto& entry : fs::recursive_directory_iterator(top)) add(entry);
  }
  std::ranges::sort(files, {}, &SourceFile::path);
  return files;
}

TEST(Repository, Tree_IsReadWhole) {
  // A walk that finds nothing would make every other test here pass.
  auto has = [](std::string_view path) {
    return std::any_of(tree().begin(), tree().end(),
                       [&](const SourceFile& f) { return f.path == path && !f.text.empty(); });
  };
  EXPECT_GT(tree().size(), 50u);
  EXPECT_TRUE(has("pkg/base/result.h"));
  EXPECT_TRUE(has("internal/testing/tidy/banned_calls.cpp"));
  EXPECT_TRUE(has("dev"));
}

TEST(Repository, Doors_AreTheOnlyWayOut) { EXPECT_EQ(to_text(check_banned_calls(tree())), ""); }

TEST(Repository, Includes_FollowTheLinkGraph) {
  const char* build = std::getenv("NARAD_BUILD_DIR");
  ASSERT_NE(build, nullptr) << "run through ctest";
  LinkGraph graph = parse_link_graph(slurp(fs::path(build) / "link_graph.txt"));
  ASSERT_TRUE(graph.directories.contains("pkg/base"));
  EXPECT_EQ(to_text(check_includes(tree(), graph)), "");
}

TEST(Repository, Libraries_KeepToTheirLayers) {
  const char* build = std::getenv("NARAD_BUILD_DIR");
  ASSERT_NE(build, nullptr) << "run through ctest";
  LinkGraph graph = parse_link_graph(slurp(fs::path(build) / "link_graph.txt"));
  ASSERT_TRUE(graph.directories.contains("internal/node"));
  EXPECT_EQ(to_text(check_layers(graph)), "");
}

TEST(Repository, Cores_NeitherWaitNorStore) {
  EXPECT_EQ(to_text(check_cores(tree(), slurp("internal/testing/tidy/cores.txt"))), "");
}

TEST(Repository, Files_KeepTheirShape) { EXPECT_EQ(to_text(check_shape(tree())), ""); }
TEST(Repository, Words_AreFinished) { EXPECT_EQ(to_text(check_words(tree())), ""); }
TEST(Repository, FeatureLevels_HaveNoOldGates) {
  EXPECT_EQ(to_text(check_feature_levels(tree())), "");
}
TEST(Repository, Routes_UseTheLossGuard) { EXPECT_EQ(to_text(check_guarded_calls(tree())), ""); }
TEST(Repository, Directories_HaveReadmes) { EXPECT_EQ(to_text(check_readmes(tree())), ""); }
TEST(Repository, Tests_AreNamedAsSentences) { EXPECT_EQ(to_text(check_test_names(tree())), ""); }

TEST(Repository, Documents_AreInTheIndex) {
  std::string index = slurp("docs/README.md");
  for (const SourceFile& file : tree()) {
    bool page = file.path.starts_with("docs/") && file.path.ends_with(".md");
    if (!page || file.path.ends_with("README.md")) continue;
    EXPECT_THAT(index, ::testing::HasSubstr("(" + file.path.substr(5) + ")"));
  }
}

TEST(Repository, Warnings_AreExplainedToOperators) {
  EXPECT_EQ(to_text(check_log_lines(tree())), "");
}

TEST(Repository, Links_LeadToFilesAndHeadings) {
  const Tree files = every_file();
  EXPECT_GT(files.size(), tree().size());
  EXPECT_EQ(to_text(check_links(files)), "");
}

TEST(Repository, Metrics_AreAllFed) { EXPECT_EQ(to_text(check_metrics(tree())), ""); }

TEST(Repository, Functions_KeepToTheirLength) {
  EXPECT_EQ(to_text(check_function_lengths(tree())), "");
}

TEST(Repository, Requirements_AreEachCarriedByATestAndNoOthersAre) {
  Coverage coverage = cover_requirements(tree(), slurp("testdata/requirements.txt"));
  EXPECT_GT(coverage.listed.size(), 150u);
  EXPECT_EQ(to_text(coverage.findings), "");
  // Whether those tests passed is seen to where their outcomes are (.ci/requirements).
  EXPECT_THAT(coverage.uncovered, ::testing::IsEmpty());
}

}  // namespace
}  // namespace narad::tidy
