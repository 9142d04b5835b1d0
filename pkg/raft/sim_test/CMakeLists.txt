narad_directory(DEPS pkg/base pkg/raft OPTIMISED_TESTS TEST_LABELS unit TEST_TIMEOUT 600)

# For `./dev long many-seeds`: 5,000 seeds of 20,000 steps with five voters, and 2,000 seeds with
# any number of voters. Release build only.
if(CMAKE_BUILD_TYPE STREQUAL "Release")
  add_test(NAME pkg/raft/sim_test/five_thousand_seeds COMMAND pkg_raft_sim_test_test
    --gtest_filter=RaftSim.RandomFaults_KeepSafetyAndComeBackToLife)
  set_tests_properties(pkg/raft/sim_test/five_thousand_seeds PROPERTIES LABELS long TIMEOUT 900
    ENVIRONMENT "NARAD_RAFT_SEEDS=5000;NARAD_RAFT_STEPS=20000;NARAD_RAFT_VOTERS=5")
  add_test(NAME pkg/raft/sim_test/groups_of_any_size COMMAND pkg_raft_sim_test_test
    --gtest_filter=RaftSim.RandomFaults_KeepSafetyAndComeBackToLife)
  set_tests_properties(pkg/raft/sim_test/groups_of_any_size PROPERTIES LABELS long TIMEOUT 900
    ENVIRONMENT "NARAD_RAFT_FIRST_SEED=5001;NARAD_RAFT_SEEDS=2000;NARAD_RAFT_STEPS=20000")
endif()
