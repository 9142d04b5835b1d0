cmake_minimum_required(VERSION 3.25)
file(STRINGS VERSION NARAD_VERSION LIMIT_COUNT 1)
project(narad VERSION ${NARAD_VERSION} LANGUAGES C CXX)

if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 13)
  message(FATAL_ERROR "g++ before 13 miscompiles coroutines; use Clang 19 (cmake --preset release).")
endif()

option(NARAD_STATIC "Link one fully static executable" OFF)
option(NARAD_BENCH "Build the benchmarks" OFF)
option(NARAD_FUZZ "Build the libFuzzer targets" OFF)
option(NARAD_COVERAGE "Instrument for source coverage" OFF)
option(NARAD_QUICK "Compile faster: no optimisation of the coroutine code in internal/, no fuzzer coverage" OFF)
option(NARAD_PCH "Precompile headers" ON)
set(NARAD_SANITIZE "" CACHE STRING "asan, tsan, ubsan or empty")

# ---- compiler ------------------------------------------------------------------------------
set(CMAKE_CXX_STANDARD 20)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
set(CMAKE_CXX_FLAGS_RELEASE "-O2 -DNDEBUG -gline-tables-only")
set(CMAKE_C_FLAGS_RELEASE "-O2 -DNDEBUG")
set(CMAKE_CXX_FLAGS_SANITIZE "-O1 -gline-tables-only -fno-omit-frame-pointer")
set(CMAKE_C_FLAGS_SANITIZE "-O1 -gline-tables-only -fno-omit-frame-pointer")
add_compile_options(-Wall -Wextra -Werror -Wno-unused-parameter -ffile-prefix-map=${CMAKE_SOURCE_DIR}/=)
add_compile_definitions(
  BOOST_ASIO_SEPARATE_COMPILATION BOOST_BEAST_SEPARATE_COMPILATION BOOST_ASIO_NO_DEPRECATED
  BOOST_ASIO_DISABLE_BOOST_ARRAY BOOST_ASIO_DISABLE_BOOST_BIND BOOST_ALL_NO_LIB FMT_HEADER_ONLY)
# Allocate coroutine frames and handlers with plain operator new. Asio's two-block cache mostly misses
# and falls back to aligned_alloc, which is slow in tcmalloc. This also lets sanitizers see every free.
add_compile_definitions(
  BOOST_ASIO_DISABLE_AWAITABLE_FRAME_RECYCLING BOOST_ASIO_DISABLE_STD_ALIGNED_ALLOC BOOST_ASIO_DISABLE_BOOST_ALIGN)
add_link_options(-fuse-ld=lld)
include_directories(${CMAKE_SOURCE_DIR})

if(NARAD_SANITIZE STREQUAL "asan")
  set(_san -fsanitize=address,bool,bounds,enum,integer-divide-by-zero,return,shift,signed-integer-overflow,unreachable,float-cast-overflow
           -fno-sanitize-recover=all)
elseif(NARAD_SANITIZE STREQUAL "tsan")
  set(_san -fsanitize=thread)
elseif(NARAD_SANITIZE STREQUAL "ubsan")
  set(_san -fsanitize=undefined -fno-sanitize-recover=all)
endif()
if(NARAD_FUZZ AND NOT NARAD_QUICK)
  list(APPEND _san -fsanitize=fuzzer-no-link)
endif()
if(NARAD_COVERAGE)
  list(APPEND _san -fprofile-instr-generate -fcoverage-mapping)
endif()
if(_san)
  add_compile_options(${_san})
  add_link_options(${_san})
endif()

# Use ccache if it is installed. Paths are made relative to the root, so checkouts share the cache.
# Depend mode saves a run of the preprocessor for each file that is not in the cache.
find_program(CCACHE ccache)
if(CCACHE)
  set(_launcher ${CMAKE_COMMAND} -E env CCACHE_BASEDIR=${CMAKE_SOURCE_DIR} CCACHE_NOHASHDIR=1 CCACHE_PCH_EXTSUM=1 CCACHE_DEPEND=1
      CCACHE_SLOPPINESS=pch_defines,time_macros,include_file_mtime,include_file_ctime ${CCACHE})
  set(CMAKE_CXX_COMPILER_LAUNCHER ${_launcher})
  set(CMAKE_C_COMPILER_LAUNCHER ${_launcher})
endif()

# ---- third party ---------------------------------------------------------------------------
find_package(Threads REQUIRED)
set(Boost_USE_STATIC_LIBS ON)
find_package(Boost 1.81 REQUIRED CONFIG COMPONENTS json)
if(NARAD_STATIC)
  set(CMAKE_FIND_LIBRARY_SUFFIXES .a)
  set(OPENSSL_USE_STATIC_LIBS ON)
  add_link_options($<$<STREQUAL:$<TARGET_PROPERTY:TYPE>,EXECUTABLE>:-static-pie>
                   -Wl,--gc-sections,--icf=safe,-z,pack-relative-relocs)
endif()
find_package(OpenSSL REQUIRED)
# Always link RE2 statically. The shared library does not export the hooks that detect expensive matches.
find_library(LIB_re2 libre2.a REQUIRED)
foreach(lib sqlite3 z zstd xxhash re2 cares crypt)
  find_library(LIB_${lib} ${lib} REQUIRED)
  add_library(ext_${lib} INTERFACE)
  target_link_libraries(ext_${lib} INTERFACE ${LIB_${lib}})
endforeach()
target_link_libraries(ext_sqlite3 INTERFACE m ${CMAKE_DL_LIBS} Threads::Threads)
target_link_libraries(ext_re2 INTERFACE Threads::Threads)
add_library(ext_json INTERFACE)
if(NARAD_SANITIZE STREQUAL "asan")
  # Boost.JSON parses client input, so compile it with sanitizer and fuzzer instrumentation.
  file(CONFIGURE OUTPUT boost_json.cpp CONTENT "#include <boost/json/src.hpp>\n")
  add_library(boost_json STATIC ${CMAKE_BINARY_DIR}/boost_json.cpp)
  target_compile_options(boost_json PRIVATE -w)
  target_link_libraries(ext_json INTERFACE boost_json)
endif()
target_link_libraries(ext_json INTERFACE Boost::json)
add_library(ext_openssl INTERFACE)
target_link_libraries(ext_openssl INTERFACE OpenSSL::SSL OpenSSL::Crypto)
set(CMAKE_FIND_LIBRARY_SUFFIXES .a)
find_library(LIB_gtest gtest REQUIRED)
find_library(LIB_gmock gmock REQUIRED)
find_library(LIB_gmock_main gmock_main REQUIRED)
add_library(ext_gtest INTERFACE)
target_link_libraries(ext_gtest INTERFACE ${LIB_gmock_main} ${LIB_gmock} ${LIB_gtest} Threads::Threads)

# Asio and Beast are compiled once.
add_library(asio_impl STATIC pkg/async/asio_impl.cpp)
# Much of that code is unused, and the linker can drop only whole sections.
target_compile_options(asio_impl PRIVATE -w -ffunction-sections -fdata-sections)
add_library(ext_asio INTERFACE)
target_link_libraries(ext_asio INTERFACE asio_impl OpenSSL::SSL OpenSSL::Crypto Threads::Threads)

include(packaging/precompiled-headers.cmake)

# ---- one library per directory -------------------------------------------------------------
# narad_directory(DEPS dir... EXT lib... TEST_DEPS dir... TEST_EXT lib... EXCLUDE file...)
#   foo.cpp        -> static library <path_with_underscores>
#   foo_test.cpp   -> one test executable <lib>_test, each case a CTest test, run in the source
#                     root (testdata/...) with NARAD_BUILD_DIR in its environment; its label is
#                     unit unless TEST_LABELS (one of unit, sim, e2e) says otherwise. Cases that
#                     the GoogleTest patterns EXTRA_TESTS match are labelled extra instead and run
#                     in `./dev ci-extra`; those of LONG_TESTS, long, and run in `./dev long`.
#                     OPTIMISED_TESTS: compile the tests with optimisation, for CPU-heavy tests
#   foo_fuzz.cpp   -> libFuzzer target <lib>_foo_fuzz (preset fuzz)
#   foo_bench.cpp  -> benchmark executable <lib>_foo_bench (NARAD_BENCH)
# DEPS are directories of this repository ("pkg/base"); internal/tidy checks every include
# against this list, which is exported to link_graph.txt in the build directory.
enable_testing()
include(GoogleTest)
set_property(GLOBAL PROPERTY NARAD_GRAPH "")
function(narad_directory)
  cmake_parse_arguments(D "OPTIMISED_TESTS" "TEST_TIMEOUT" "DEPS;EXT;TEST_DEPS;TEST_EXT;EXCLUDE;TEST_LABELS;EXTRA_TESTS;LONG_TESTS" ${ARGN})
  file(RELATIVE_PATH dir ${CMAKE_SOURCE_DIR} ${CMAKE_CURRENT_SOURCE_DIR})
  string(REPLACE "/" "_" name ${dir})
  set_property(GLOBAL APPEND_STRING PROPERTY NARAD_GRAPH "${dir}: ${D_DEPS} | ${D_TEST_DEPS}\n")
  file(GLOB all CONFIGURE_DEPENDS *.cpp)
  foreach(x ${D_EXCLUDE})
    list(REMOVE_ITEM all ${CMAKE_CURRENT_SOURCE_DIR}/${x})
  endforeach()
  set(tests ${all})
  list(FILTER tests INCLUDE REGEX "_test\\.cpp$")
  set(fuzzers ${all})
  list(FILTER fuzzers INCLUDE REGEX "_fuzz\\.cpp$")
  set(benches ${all})
  list(FILTER benches INCLUDE REGEX "_bench\\.cpp$")
  set(sources ${all})
  list(FILTER sources EXCLUDE REGEX "_(test|fuzz|bench)\\.cpp$")

  set(links)
  foreach(dep ${D_DEPS})
    string(REPLACE "/" "_" dep ${dep})
    list(APPEND links ${dep})
  endforeach()
  foreach(ext ${D_EXT})
    list(APPEND links ext_${ext})
  endforeach()
  set(test_links)
  foreach(dep ${D_TEST_DEPS})
    string(REPLACE "/" "_" dep ${dep})
    list(APPEND test_links ${dep})
  endforeach()
  foreach(ext ${D_TEST_EXT})
    list(APPEND test_links ext_${ext})
  endforeach()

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

  if(sources)
    add_library(${name} STATIC ${sources})
    if(NARAD_QUICK AND has_asio AND dir MATCHES "^internal/")
      narad_compile_as(${name} test)
    else()
      narad_compile_as(${name} library)
    endif()
    target_link_libraries(${name} PUBLIC ${links})
  else()
    add_library(${name} INTERFACE)
    target_link_libraries(${name} INTERFACE ${links})
  endif()
  if(tests)
    add_executable(${name}_test ${tests})
    target_link_libraries(${name}_test PRIVATE ${name} ${test_links} ext_gtest)
    if(D_OPTIMISED_TESTS)
      narad_compile_as(${name}_test library)
    else()
      narad_compile_as(${name}_test test)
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
    set(filter_extra "${extra}-${long}")
    set(filter_long "${long}")
    set(filter_${D_TEST_LABELS} "*-${extra}:${long}")
    set(labels ${D_TEST_LABELS})
    foreach(label extra long)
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
  endif()
  if(NARAD_FUZZ)
    foreach(f ${fuzzers})
      get_filename_component(stem ${f} NAME_WE)
      add_executable(${name}_${stem} ${f})
      narad_compile_as(${name}_${stem} library)
      target_link_libraries(${name}_${stem} PRIVATE ${name} ${test_links})
      target_link_options(${name}_${stem} PRIVATE -fsanitize=fuzzer)
      set_property(GLOBAL APPEND PROPERTY NARAD_FUZZERS ${name}_${stem})
      add_test(NAME fuzz/${name}_${stem}
        COMMAND ${CMAKE_SOURCE_DIR}/.ci/fuzz-one $<TARGET_FILE:${name}_${stem}> ${CMAKE_SOURCE_DIR}/testdata/fuzz/${stem})
      set_tests_properties(fuzz/${name}_${stem} PROPERTIES LABELS fuzz TIMEOUT 1200)
    endforeach()
  endif()
  if(NARAD_BENCH)
    foreach(f ${benches})
      get_filename_component(stem ${f} NAME_WE)
      add_executable(${name}_${stem} ${f})
      narad_compile_as(${name}_${stem} library)
      target_link_libraries(${name}_${stem} PRIVATE ${name} ${test_links})
    endforeach()
  endif()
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

foreach(dir
    pkg/base pkg/json pkg/env pkg/async pkg/env/real pkg/sim pkg/sqlite pkg/seglog pkg/http pkg/jsonschema
    pkg/raft pkg/raft/sim_test pkg/metrics pkg/config pkg/client
    internal/model internal/raftnode internal/metastore internal/partition internal/delivery internal/ingress
    internal/wire internal/metastore/sim_test internal/peer internal/plans internal/cluster internal/datadir internal/moves
    internal/dispatch internal/security internal/ui internal/api internal/storage internal/broker internal/moves/host
    internal/fanout internal/deadletter internal/salvage internal/quarantine internal/node internal/fsck internal/repair internal/recovery
    internal/simtest internal/tidy
    cmd/narad cmd/narad/e2e cmd/narad-demo cmd/narad-docs cmd/narad-sim)
  if(EXISTS ${CMAKE_SOURCE_DIR}/${dir}/CMakeLists.txt)
    add_subdirectory(${dir})
  endif()
endforeach()

add_subdirectory(packaging)

get_property(_graph GLOBAL PROPERTY NARAD_GRAPH)
file(WRITE ${CMAKE_BINARY_DIR}/link_graph.txt "${_graph}")
