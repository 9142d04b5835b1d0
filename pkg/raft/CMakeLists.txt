narad_directory(DEPS pkg/base)

# Checks that the Raft mutants still apply. `./dev long mutants` runs them.
add_test(NAME pkg/raft/mutants_apply COMMAND ${CMAKE_SOURCE_DIR}/.ci/raft-mutants --check)
set_tests_properties(pkg/raft/mutants_apply PROPERTIES LABELS unit TIMEOUT 60)
