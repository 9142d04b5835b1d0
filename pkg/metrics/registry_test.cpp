#include "pkg/metrics/registry.h"

#include <gtest/gtest.h>

namespace narad::metrics {
namespace {

TEST(Registry, RemoveUnless_AsksOnceForEachValue) {
  Registry r;
  r.declare({"g", Type::gauge, "G.", {"topic", "partition"}, {}});
  for (const char* topic : {"a", "a-", "ab", "b"}) {
    for (const char* partition : {"0", "1"}) r.gauge("g", {topic, partition}).set(1);
  }
  std::string asked;
  r.remove_unless("topic", [&](const std::string& topic) {
    asked += topic + " ";
    return topic == "a-";
  });
  EXPECT_EQ(asked, "a a- ab b ");
  EXPECT_EQ(r.expose(),
            "# HELP g G.\n# TYPE g gauge\n"
            "g{topic=\"a-\",partition=\"0\"} 1\ng{topic=\"a-\",partition=\"1\"} 1\n");
}

TEST(Exposition, FamiliesAndSeries_AreInOrderAndEscaped) {
  Registry r;
  r.declare({"b_total", Type::counter, "B\nhelp \\.", {"who"}, {}});
  r.declare({"a", Type::gauge, "A.", {}, {}});
  r.counter("b_total", {"x\"y\\z\n"}).add(2);
  r.counter("b_total", {"a"}).add();
  r.gauge("a").set(1.5);
  EXPECT_EQ(r.expose(),
            "# HELP a A.\n# TYPE a gauge\na 1.5\n"
            "# HELP b_total B\\nhelp \\\\.\n# TYPE b_total counter\n"
            "b_total{who=\"a\"} 1\nb_total{who=\"x\\\"y\\\\z\\n\"} 2\n");
}

TEST(Exposition, FamilyWithLabels_AppearsOnFirstUse) {
  Registry r;
  r.declare({"seen", Type::gauge, "S.", {}, {}});
  r.declare({"unseen", Type::gauge, "U.", {"l"}, {}});
  EXPECT_EQ(r.expose(), "# HELP seen S.\n# TYPE seen gauge\nseen 0\n");
}

TEST(Histogram, Buckets_AreCumulativeAndInclusive) {
  Registry r;
  r.declare({"h", Type::histogram, "H.", {"l"}, {0.1, 1}});
  auto& h = r.histogram("h", {"v"});
  for (double v : {0.05, 0.1, 0.5, 7.0}) h.observe(v);
  EXPECT_EQ(h.count(), 4u);
  EXPECT_EQ(r.expose(),
            "# HELP h H.\n# TYPE h histogram\n"
            "h_bucket{l=\"v\",le=\"0.1\"} 2\nh_bucket{l=\"v\",le=\"1\"} 3\n"
            "h_bucket{l=\"v\",le=\"+Inf\"} 4\nh_sum{l=\"v\"} 7.65\nh_count{l=\"v\"} 4\n");
}

TEST(Registry, Numbers_ReadBackAsTheyWere) {
  Registry r;
  r.declare({"n", Type::gauge, "N.", {}, {}});
  for (double v : {0.1, 1e300, 123456789.125, 1e15, 3.0}) {
    r.gauge("n").set(v);
    const std::string text = r.expose();
    EXPECT_EQ(std::stod(text.substr(text.rfind(' ') + 1)), v);
  }
}

TEST(Exposition, Numbers_AreSpelledAsDashboardsKnowThem) {
  Registry r;
  r.declare({"n", Type::gauge, "N.", {}, {}});
  const std::pair<double, const char*> kSpelled[] = {{0, "0"},
                                                     {-0.0, "0"},
                                                     {1, "1"},
                                                     {0.1, "0.1"},
                                                     {999999, "999999"},
                                                     {1e6, "1e+06"},
                                                     {1048576, "1.048576e+06"},
                                                     {268435456, "2.68435456e+08"},
                                                     {0.0001, "0.0001"},
                                                     {0.00001, "1e-05"},
                                                     {123456789.125, "1.23456789125e+08"},
                                                     {-2.5, "-2.5"},
                                                     {1e300, "1e+300"},
                                                     {5e-324, "5e-324"}};
  for (const auto& [value, text] : kSpelled) {
    r.gauge("n").set(value);
    EXPECT_EQ(r.expose(), std::string("# HELP n N.\n# TYPE n gauge\nn ") + text + "\n");
  }
}

TEST(Registry, Cells_StayWhereTheyAre) {
  Registry r;
  r.declare({"c_total", Type::counter, "C.", {"l"}, {}});
  Counter& first = r.counter("c_total", {"0"});
  for (int i = 1; i < 1000; ++i) r.counter("c_total", {std::to_string(i)}).add();
  first.add(5);
  EXPECT_EQ(&first, &r.counter("c_total", {"0"}));
  EXPECT_EQ(r.counter("c_total", {"0"}).value(), 5);
}

TEST(Registry, ClearedFamily_LosesItsSeriesOnly) {
  Registry r;
  r.declare({"a", Type::gauge, "A.", {"l"}, {}});
  r.declare({"b", Type::gauge, "B.", {"l"}, {}});
  r.gauge("a", {"x"}).set(1);
  r.gauge("b", {"x"}).set(1);
  r.clear("a");
  EXPECT_EQ(r.expose(), "# HELP b B.\n# TYPE b gauge\nb{l=\"x\"} 1\n");
}

TEST(RegistryDeathTest, Misuse_Asserts) {
  Registry r;
  r.declare({"a_total", Type::counter, "A.", {"l"}, {}});
  EXPECT_DEATH(r.counter("nothing"), "nothing");
  EXPECT_DEATH(r.gauge("a_total", {"x"}), "a_total");
  EXPECT_DEATH(r.counter("a_total"), "a_total");
  EXPECT_DEATH(r.declare({"a_total", Type::counter, "A.", {}, {}}), "a_total");
  EXPECT_DEATH(r.declare({"0bad", Type::counter, "B.", {}, {}}), "0bad");
  EXPECT_DEATH(r.declare({"h", Type::histogram, "H.", {"le"}, {1}}), "le");
}

TEST(Registry, LabelValuesThatAreNotUtf8_AreExposedAsDistinctUtf8) {
  Registry r;
  r.declare({"free", Type::gauge, "h", {"path"}, {}});
  for (const char* path : {"/\xe9", "/\xe8", "/\xc3\xa9\xed\xa0\x80\"\xf0\x9f\x98\x80\xc3"}) {
    r.gauge("free", {path}).set(1);
  }
  EXPECT_EQ(r.expose(), R"(# HELP free h
# TYPE free gauge
free{path="/é\\xed\\xa0\\x80\"😀\\xc3"} 1
free{path="/\\xe8"} 1
free{path="/\\xe9"} 1
)");
}

}  // namespace
}  // namespace narad::metrics
