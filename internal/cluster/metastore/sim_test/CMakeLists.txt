narad_directory(
  DEPS pkg/base pkg/env pkg/async pkg/sim pkg/sqlite pkg/raft internal/core/model internal/core/wire
    internal/cluster/raftnode internal/cluster/metastore
  TEST_LABELS unit
  TEST_TIMEOUT 600
  OPTIMISED_TESTS)

# For `./dev long many-seeds`: more seeds, in the release build only.
if(CMAKE_BUILD_TYPE STREQUAL "Release")
  add_test(NAME internal/cluster/metastore/sim_test/five_hundred_seeds COMMAND internal_cluster_metastore_sim_test_test
    --gtest_filter=Cluster.RandomFaults_*:Cluster.MembersChangeUnderFaults_*)
  set_tests_properties(internal/cluster/metastore/sim_test/five_hundred_seeds PROPERTIES LABELS long TIMEOUT 900
    ENVIRONMENT "NARAD_METASTORE_SEEDS=500")
endif()
