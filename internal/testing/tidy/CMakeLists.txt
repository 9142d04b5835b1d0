narad_directory(DEPS pkg/base internal/core/model TEST_LABELS unit)

# The target headers_alone compiles each header by itself, included twice (./dev lint, ./dev long headers).
file(GLOB_RECURSE _headers RELATIVE ${CMAKE_SOURCE_DIR} CONFIGURE_DEPENDS
  ${CMAKE_SOURCE_DIR}/pkg/*.h ${CMAKE_SOURCE_DIR}/internal/*.h ${CMAKE_SOURCE_DIR}/cmd/*.h)
set(_alone)
foreach(header ${_headers})
  string(REPLACE "/" "_" name ${header})
  set(source ${CMAKE_CURRENT_BINARY_DIR}/headers/${name}.cpp)
  file(CONFIGURE OUTPUT ${source} CONTENT "#include \"${header}\"\n#include \"${header}\"\n")
  list(APPEND _alone ${source})
endforeach()
add_library(headers_alone OBJECT EXCLUDE_FROM_ALL ${_alone})
add_test(NAME internal/testing/tidy/mutants_apply COMMAND ${CMAKE_SOURCE_DIR}/.ci/mutants --check)
add_test(NAME internal/testing/tidy/released_files COMMAND ${CMAKE_SOURCE_DIR}/.ci/released-files)
set_tests_properties(internal/testing/tidy/mutants_apply internal/testing/tidy/released_files PROPERTIES LABELS unit)
