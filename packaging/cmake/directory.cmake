# narad_directory() declares the library, tests, fuzz targets and benchmarks of a source directory.
# A subdirectory without a CMakeLists.txt only groups files: they belong to the same library.
#
#   foo.cpp        is part of the static library <path_with_underscores>
#   foo_test.cpp   is part of the test program <library>_test. Each case is a CTest test, which runs
#                  in the source root with NARAD_BUILD_DIR in its environment.
#   foo_for_test.cpp  is part of the library <library>_fixtures. The tests of this directory link it,
#                  and so do those of each directory that names this one in DEPS or TEST_DEPS.
#   foo_fuzz.cpp   is the libFuzzer target <path_with_underscores>_foo_fuzz (preset fuzz, target `fuzzers`)
#   foo_bench.cpp  is the program <path_with_underscores>_foo_bench, built by the target `benchmarks`
#
#   DEPS, TEST_DEPS     directories of this repository ("pkg/base"). They are exported to
#                       link_graph.txt, against which internal/testing/tidy checks every include.
#   EXT, TEST_EXT       third-party libraries
#   EXCLUDE             sources that the directory builds in some other way
#   ALONE               sources to keep out of unity builds, because they have options of their own
#   TEST_LABELS         unit (the default), sim or e2e
#   EXTRA_TESTS         GoogleTest patterns of the cases that run in `./dev ci-extra` instead
#   SWEEPS              the same for unit tests that repeat one scenario many times. Their label is
#                       unit-extra, so the checks that select the label unit still find them.
#   LONG_TESTS          the same for `./dev long`
#   TEST_TIMEOUT        the time limit of each case, in seconds
#   OPTIMISED_TESTS     compiles the tests with optimisation, for tests that need much CPU time
include(GoogleTest)
set_property(GLOBAL PROPERTY NARAD_GRAPH "")
add_custom_target(benchmarks)
add_custom_target(fuzzers)

function(narad_directory)
  cmake_parse_arguments(D "OPTIMISED_TESTS" "TEST_TIMEOUT"
    "DEPS;EXT;TEST_DEPS;TEST_EXT;EXCLUDE;ALONE;TEST_LABELS;EXTRA_TESTS;SWEEPS;LONG_TESTS" ${ARGN})
  file(RELATIVE_PATH dir ${CMAKE_SOURCE_DIR} ${CMAKE_CURRENT_SOURCE_DIR})
  string(REPLACE "/" "_" name ${dir})
  narad_find_sources(all groups)
  list(REMOVE_ITEM all "" ${D_EXCLUDE})
  foreach(kind test for_test fuzz bench)
    set(${kind}_sources ${all})
    list(FILTER ${kind}_sources INCLUDE REGEX "_${kind}\\.cpp$")
  endforeach()
  set(sources ${all})
  list(FILTER sources EXCLUDE REGEX "_(test|fuzz|bench)\\.cpp$")

  set(includable ${D_DEPS} ${groups})
  foreach(member ${dir} ${groups})
    set_property(GLOBAL APPEND_STRING PROPERTY NARAD_GRAPH "${member}: ${includable} | ${D_TEST_DEPS}\n")
    set(includable ${dir})
  endforeach()
  narad_link_names(links "${D_DEPS}" "${D_EXT}")
  narad_link_names(test_links "${D_TEST_DEPS}" "${D_TEST_EXT}")

  set(has_asio OFF)
  get_property(with_asio GLOBAL PROPERTY NARAD_WITH_ASIO)
  foreach(dep ${D_DEPS} ${D_EXT})
    if(dep STREQUAL asio OR dep IN_LIST with_asio)
      set(has_asio ON)
    endif()
  endforeach()
  if(has_asio)
    set_property(GLOBAL APPEND PROPERTY NARAD_WITH_ASIO ${dir})
  endif()
  narad_archives(archives ${D_DEPS})
  narad_pch_layer(layer ${D_DEPS})
  narad_pch_layer(test_layer ${D_DEPS} ${D_TEST_DEPS})

  if(sources)
    narad_add_libraries()
  else()
    add_library(${name} INTERFACE)
    target_link_libraries(${name} INTERFACE ${links})
  endif()
  set_property(GLOBAL PROPERTY NARAD_ARCHIVES_${dir} ${archives})
  if(test_sources)
    narad_add_tests()
  endif()
  foreach(source ${bench_sources})
    narad_add_program(program ${source})
    set_target_properties(${program} PROPERTIES EXCLUDE_FROM_ALL ON)
    add_dependencies(benchmarks ${program})
  endforeach()
  if(NARAD_FUZZ)
    foreach(source ${fuzz_sources})
      narad_add_program(program ${source})
      target_link_options(${program} PRIVATE -fsanitize=fuzzer)
      add_dependencies(fuzzers ${program})
      get_filename_component(stem ${source} NAME_WE)
      add_test(NAME fuzz/${program}
        COMMAND ${CMAKE_SOURCE_DIR}/.ci/fuzz-one $<TARGET_FILE:${program}> ${CMAKE_SOURCE_DIR}/testdata/fuzz/${stem})
      set_tests_properties(fuzz/${program} PROPERTIES LABELS fuzz TIMEOUT 1200)
    endforeach()
  endif()
endfunction()

# The following functions are parts of narad_directory(), and read its variables.

# Adds the directory's library, and appends it to `archives`. If only some of its groups belong to the
# control plane, they become the library NAME_control, which the first one links.
function(narad_add_libraries)
  list(REMOVE_ITEM sources "" ${D_ALONE})
  set(kind library)
  set(control)
  if(NARAD_QUICK AND has_asio AND dir MATCHES "^(internal|cmd)/")
    set(kind test)
  elseif(CMAKE_BUILD_TYPE STREQUAL Release AND dir IN_LIST NARAD_CONTROL_PLANE)
    set(kind small)
  elseif(CMAKE_BUILD_TYPE STREQUAL Release)
    foreach(source ${sources})
      get_filename_component(group ${dir}/${source} DIRECTORY)
      if(group IN_LIST NARAD_CONTROL_PLANE)
        list(APPEND control ${source})
        list(REMOVE_ITEM sources ${source})
      endif()
    endforeach()
  endif()
  narad_unity_sources(units ${name} ${sources})
  add_library(${name} STATIC ${units} ${D_ALONE})
  narad_compile_as(${name} ${kind} ${layer})
  target_link_libraries(${name} PUBLIC ${links})
  list(APPEND archives ${name})
  if(control)
    narad_unity_sources(units ${name}_control ${control})
    add_library(${name}_control STATIC ${units})
    narad_compile_as(${name}_control small ${layer})
    target_link_libraries(${name}_control PRIVATE ${links})
    target_link_libraries(${name} PRIVATE ${name}_control)
    list(APPEND archives ${name}_control)
  endif()
  set(archives ${archives} PARENT_SCOPE)
endfunction()

# Sets OUT_SOURCES to the C++ sources of the directory and its groups, and OUT_GROUPS to those groups.
function(narad_find_sources out_sources out_groups)
  file(GLOB found RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} CONFIGURE_DEPENDS *.cpp */*.cpp */*.h)
  set(sources)
  set(groups)
  foreach(source ${found})
    get_filename_component(group ${source} DIRECTORY)
    if(NOT group)
      list(APPEND sources ${source})
    elseif(NOT EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${group}/CMakeLists.txt)
      list(APPEND sources ${source})
      list(APPEND groups ${dir}/${group})
    endif()
  endforeach()
  list(FILTER sources INCLUDE REGEX "\\.cpp$")  # a group may have only headers
  list(REMOVE_DUPLICATES groups)
  set(${out_sources} ${sources} PARENT_SCOPE)
  set(${out_groups} ${groups} PARENT_SCOPE)
endfunction()

# Sets OUT to the layer of precompiled headers for sources that include the given directories. Few
# sources under cmd/ include the metastore or the node, although their libraries link both.
function(narad_pch_layer out)
  set(used ${dir} ${ARGN})
  if(NOT has_asio)
    set(${out} base PARENT_SCOPE)
  elseif(NOT dir MATCHES "^internal/")
    set(${out} asio PARENT_SCOPE)
  elseif(internal/node IN_LIST ARGN OR internal/testing/nodetest IN_LIST ARGN)
    set(${out} node PARENT_SCOPE)
  elseif(internal/storage/partitions IN_LIST used AND NOT dir STREQUAL internal/storage/partitions)
    set(${out} partitions PARENT_SCOPE)
  elseif(internal/cluster/metastore IN_LIST used)
    set(${out} metastore PARENT_SCOPE)
  else()
    set(${out} asio PARENT_SCOPE)
  endif()
endfunction()

# Sets OUT to the targets of the given directories and third-party libraries.
function(narad_link_names out directories libraries)
  list(TRANSFORM directories REPLACE "/" "_")
  list(TRANSFORM libraries PREPEND ext_)
  set(${out} ${directories} ${libraries} PARENT_SCOPE)
endfunction()

# Sets OUT to the static libraries of the given directories and of all that they depend on.
function(narad_archives out)
  set(found)
  foreach(dep ${ARGN})
    get_property(of_dep GLOBAL PROPERTY NARAD_ARCHIVES_${dep})
    list(APPEND found ${of_dep})
  endforeach()
  list(REMOVE_DUPLICATES found)
  set(${out} ${found} PARENT_SCOPE)
endfunction()

# Makes TARGET link the libraries of the given directories before its own sources, and those of the
# control plane last. The linker keeps the first copy of an inline function, and the path of a message
# would otherwise call copies that are optimised for size, or not at all.
function(narad_link_libraries_first target)
  narad_archives(archives ${ARGN})
  set(fast)
  set(small)
  foreach(archive ${archives})
    get_target_property(kind ${archive} NARAD_KIND)
    if(kind STREQUAL small)
      list(APPEND small $<TARGET_FILE:${archive}>)
    else()
      list(APPEND fast $<TARGET_FILE:${archive}>)
    endif()
  endforeach()
  if(small AND internal_node IN_LIST archives)
    list(APPEND fast $<TARGET_FILE:asio_impl>)
  endif()
  target_link_options(${target} PRIVATE LINKER:--whole-archive ${fast} ${small} LINKER:--no-whole-archive)
endfunction()

# Adds a program with one source, and sets OUT to its name. a/b/x.cpp is built as a/b/a_b_x.
function(narad_add_program out source)
  string(REGEX REPLACE "\\.cpp$" "" program ${dir}/${source})
  get_filename_component(output ${CMAKE_BINARY_DIR}/${program} DIRECTORY)
  string(REPLACE "/" "_" program ${program})
  add_executable(${program} ${source})
  set_target_properties(${program} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${output})
  narad_compile_as(${program} library ${layer})
  target_link_libraries(${program} PRIVATE ${name} ${test_links})
  set(${out} ${program} PARENT_SCOPE)
endfunction()

# Adds the directory's test program, and registers its cases with CTest.
function(narad_add_tests)
  set(fixtures ${links} ${test_links})
  list(TRANSFORM fixtures REPLACE "(.+)" "$<TARGET_NAME_IF_EXISTS:\\1_fixtures>")
  set(libraries ${fixtures} ${name} ${test_links} ext_gtest)
  if(for_test_sources)
    list(REMOVE_ITEM test_sources ${for_test_sources})
    narad_unity_sources(units ${name}_fixtures ${for_test_sources})
    add_library(${name}_fixtures STATIC ${units})
    narad_compile_as(${name}_fixtures test ${test_layer})
    target_link_libraries(${name}_fixtures PUBLIC ${libraries})
    set(libraries ${name}_fixtures)
  endif()

  narad_unity_sources(units ${name}_test ${test_sources})
  add_executable(${name}_test ${units})
  target_link_libraries(${name}_test PRIVATE ${libraries})
  if(D_OPTIMISED_TESTS)
    narad_compile_as(${name}_test library ${test_layer})
  else()
    narad_compile_as(${name}_test test ${test_layer})
  endif()
  if(NARAD_STATIC)
    narad_link_libraries_first(${name}_test ${dir} ${D_TEST_DEPS})
  endif()
  if(test_layer STREQUAL node)
    target_link_libraries(${name}_test PRIVATE ${NARAD_MALLOC})
  endif()
  if(NOT D_TEST_TIMEOUT)
    set(D_TEST_TIMEOUT 120)
  endif()
  if(NARAD_QUICK)
    math(EXPR D_TEST_TIMEOUT "${D_TEST_TIMEOUT} * 5")
  endif()
  if(NOT D_TEST_LABELS)
    set(D_TEST_LABELS unit)
  endif()
  list(JOIN D_EXTRA_TESTS ":" extra)
  list(JOIN D_LONG_TESTS ":" long)
  list(JOIN D_SWEEPS ":" unit-extra)
  set(filter_unit-extra "${unit-extra}")
  set(filter_extra "${extra}-${long}")
  set(filter_long "${long}")
  set(filter_${D_TEST_LABELS} "*-${extra}:${unit-extra}:${long}")
  set(labels ${D_TEST_LABELS})
  foreach(label extra unit-extra long)
    if(${label})
      list(APPEND labels ${label})
    endif()
  endforeach()
  foreach(label ${labels})
    gtest_discover_tests(${name}_test TEST_PREFIX "${dir}/" DISCOVERY_MODE PRE_TEST
      DISCOVERY_TIMEOUT 60 WORKING_DIRECTORY ${CMAKE_SOURCE_DIR} TEST_FILTER "${filter_${label}}"
      PROPERTIES TIMEOUT ${D_TEST_TIMEOUT} LABELS ${label}
        ENVIRONMENT NARAD_BUILD_DIR=${CMAKE_BINARY_DIR})
  endforeach()
endfunction()

# narad_embed(TARGET FILE NAMESPACE FUNCTION)
# Adds `std::string_view NAMESPACE::FUNCTION()` to TARGET. The function returns the bytes of FILE.
function(narad_embed target file namespace function)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${file})
  file(READ ${file} bytes HEX)
  string(REGEX REPLACE "(..)" "\\\\x\\1" bytes "${bytes}")
  file(CONFIGURE OUTPUT ${function}.cpp @ONLY CONTENT [[
#include <string_view>
namespace @namespace@ {
std::string_view @function@() {
  static constexpr char kBytes[] = "@bytes@";
  return {kBytes, sizeof(kBytes) - 1};
}
}
]])
  # A library of its own, because TARGET's sources must wait for the precompiled header.
  add_library(${target}_${function} STATIC ${CMAKE_CURRENT_BINARY_DIR}/${function}.cpp)
  target_link_libraries(${target} PRIVATE ${target}_${function})
endfunction()
