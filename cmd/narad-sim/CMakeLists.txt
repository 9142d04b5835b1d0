add_executable(narad-sim main.cpp)
target_link_libraries(narad-sim PRIVATE internal_simtest)
if(NARAD_STATIC)
  find_library(LIB_tcmalloc_minimal tcmalloc_minimal REQUIRED)
  target_link_libraries(narad-sim PRIVATE $<LINK_LIBRARY:WHOLE_ARCHIVE,${LIB_tcmalloc_minimal}>)
endif()
set_property(GLOBAL APPEND_STRING PROPERTY NARAD_GRAPH "cmd/narad-sim: internal/simtest |\n")
# The budgeted run of `./dev test`: red below the floor of seeds, or if a mark was never reached.
add_test(NAME cmd/narad-sim/Simulation.Budget_FloorAndMarksReached
  COMMAND narad-sim --budget --floors ${CMAKE_SOURCE_DIR}/.ci/floors)
add_test(NAME cmd/narad-sim/ClusterSimulation.Budget_FloorAndMarksReached
  COMMAND narad-sim --scenario cluster --budget --floors ${CMAKE_SOURCE_DIR}/.ci/floors)
add_test(NAME cmd/narad-sim/MembersSimulation.Budget_FloorAndMarksReached
  COMMAND narad-sim --scenario members --budget --floors ${CMAKE_SOURCE_DIR}/.ci/floors)
set_tests_properties(cmd/narad-sim/Simulation.Budget_FloorAndMarksReached
  cmd/narad-sim/ClusterSimulation.Budget_FloorAndMarksReached
  cmd/narad-sim/MembersSimulation.Budget_FloorAndMarksReached PROPERTIES
  LABELS sim TIMEOUT 1700 RUN_SERIAL ON)
