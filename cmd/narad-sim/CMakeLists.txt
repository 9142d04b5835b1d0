add_executable(narad-sim main.cpp)
target_link_libraries(narad-sim PRIVATE cmd_flags internal_testing_simtest ${NARAD_MALLOC})
if(NARAD_STATIC)
  narad_link_libraries_first(narad-sim internal/testing/simtest)
endif()
set_property(GLOBAL APPEND_STRING PROPERTY NARAD_GRAPH "cmd/narad-sim: cmd/flags;internal/testing/simtest |\n")
# ./dev test runs the first seeds of each scenario. ./dev ci-extra runs all that .ci/seeds lists, and
# fails if a required mark was never reached. ./dev long many-seeds adds those in .ci/long-seeds.
foreach(row Simulation:single-node:20 ClusterSimulation:cluster:10 MembersSimulation:members:5
    RecoverySimulation:recovery:5 FanoutSimulation:fanout:3 RetriesSimulation:retries:1
    ReplicationSimulation:replication:3 LastingSimulation:lasting:2 FairnessSimulation:fairness:1
    OrderedSimulation:ordered:1 TieringSimulation:tiering:3 ClocksSimulation:clocks:1
    CongestionSimulation:congestion:1 StallsSimulation:stalls:1 LeasesSimulation:leases:1
    FreeingSimulation:freeing:1 TurnsSimulation:turns:1 VerdictsSimulation:verdicts:3
    SwarmSimulation:swarm:2)
  string(REPLACE ":" ";" row ${row})
  list(POP_FRONT row suite scenario sample)
  set(test cmd/narad-sim/${suite}.FirstSeeds_Hold)
  add_test(NAME ${test} COMMAND narad-sim --scenario ${scenario} --seeds ${sample})
  set_tests_properties(${test} PROPERTIES LABELS sim TIMEOUT 600)
  set(test cmd/narad-sim/${suite}.ListedSeeds_HoldAndReachEveryMark)
  add_test(NAME ${test} COMMAND narad-sim --scenario ${scenario} --seed-list ${CMAKE_SOURCE_DIR}/.ci/seeds)
  set_tests_properties(${test} PROPERTIES LABELS extra TIMEOUT 1700 RUN_SERIAL ON)
  set(test cmd/narad-sim/${suite}.LongListOfSeeds_Holds)
  add_test(NAME ${test} WORKING_DIRECTORY ${CMAKE_SOURCE_DIR}
    COMMAND sh -c "cat .ci/seeds .ci/long-seeds | \"$0\" --scenario ${scenario} --seed-list /dev/stdin" $<TARGET_FILE:narad-sim>)
  set_tests_properties(${test} PROPERTIES LABELS long TIMEOUT 1700 RUN_SERIAL ON)
endforeach()
