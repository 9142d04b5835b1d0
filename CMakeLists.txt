cmake_minimum_required(VERSION 3.25)
file(STRINGS VERSION NARAD_VERSION LIMIT_COUNT 1)
project(narad VERSION ${NARAD_VERSION} LANGUAGES C CXX)

if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 13)
  message(FATAL_ERROR "g++ before 13 miscompiles coroutines; use Clang 19 (cmake --preset release).")
endif()

option(NARAD_STATIC "Link one fully static executable" OFF)
option(NARAD_DEBUG_INFO "Add line tables to optimised builds, for profilers and backtraces" OFF)
option(NARAD_FUZZ "Build the libFuzzer targets" OFF)
option(NARAD_COVERAGE "Instrument for source coverage" OFF)
option(NARAD_QUICK "Compile faster: no optimisation of the coroutine code in internal/ and cmd/, no fuzzer coverage" OFF)
option(NARAD_PCH "Precompile headers" ON)
set(NARAD_UNITY_BATCH 40 CACHE STRING "The most source files in one translation unit; 1 turns unity builds off")
set(NARAD_SANITIZE "" CACHE STRING "asan, tsan, ubsan or empty")

# ---- compiler ------------------------------------------------------------------------------
set(CMAKE_CXX_STANDARD 20)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
set(CMAKE_CXX_FLAGS_RELEASE "-O2 -DNDEBUG")
set(CMAKE_C_FLAGS_RELEASE "-O2 -DNDEBUG")
set(CMAKE_CXX_FLAGS_SANITIZE "-O1 -fno-omit-frame-pointer")
set(CMAKE_C_FLAGS_SANITIZE "-O1 -fno-omit-frame-pointer")
if(NARAD_DEBUG_INFO)
  add_compile_options(-gline-tables-only)
endif()
add_compile_options(-Wall -Wextra -Werror -Wno-unused-parameter -ffile-prefix-map=${CMAKE_SOURCE_DIR}/=)
add_compile_definitions(
  BOOST_ASIO_SEPARATE_COMPILATION BOOST_BEAST_SEPARATE_COMPILATION BOOST_ASIO_NO_DEPRECATED
  BOOST_ASIO_DISABLE_BOOST_ARRAY BOOST_ASIO_DISABLE_BOOST_BIND BOOST_ALL_NO_LIB)
# Allocate coroutine frames and handlers with plain operator new. Asio's two-block cache mostly misses
# and falls back to aligned_alloc, which is slow in tcmalloc. This also lets sanitizers see every free.
add_compile_definitions(
  BOOST_ASIO_DISABLE_AWAITABLE_FRAME_RECYCLING BOOST_ASIO_DISABLE_STD_ALIGNED_ALLOC BOOST_ASIO_DISABLE_BOOST_ALIGN)
if(CMAKE_SYSTEM_PROCESSOR STREQUAL "aarch64")
  # Compute as on x86-64, where all the tests run: `char` is signed, and a product is rounded before it is added.
  add_compile_options(-fsigned-char -ffp-contract=off)
endif()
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

# Clang is faster with tcmalloc, and writes the same objects. Without --target, it names the library of this machine.
execute_process(COMMAND ${CMAKE_CXX_COMPILER} -print-file-name=libtcmalloc_minimal.so.4
  OUTPUT_VARIABLE _allocator OUTPUT_STRIP_TRAILING_WHITESPACE)
set(NARAD_UNCACHED_LAUNCHER "")
if(IS_ABSOLUTE "${_allocator}")
  set(NARAD_UNCACHED_LAUNCHER env LD_PRELOAD=${_allocator})
endif()
set(_launcher ${NARAD_UNCACHED_LAUNCHER})
# Use ccache if it is installed. Paths are made relative to the root, so checkouts share the cache.
# Depend mode saves a run of the preprocessor for each file that is not in the cache.
find_program(CCACHE ccache)
if(CCACHE)
  list(APPEND _launcher env CCACHE_BASEDIR=${CMAKE_SOURCE_DIR} CCACHE_NOHASHDIR=1 CCACHE_PCH_EXTSUM=1 CCACHE_DEPEND=1
    CCACHE_SLOPPINESS=pch_defines,time_macros,include_file_mtime,include_file_ctime ${CCACHE})
endif()
set(CMAKE_CXX_COMPILER_LAUNCHER ${_launcher})
set(CMAKE_C_COMPILER_LAUNCHER ${_launcher})

# ---- third party ---------------------------------------------------------------------------
find_package(Threads REQUIRED)
# pkg-config knows what the static OpenSSL and RE2 need, which differs between their versions.
find_package(PkgConfig REQUIRED)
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
# Abseil's B-trees are headers, but their assertions need this library.
find_library(LIB_absl libabsl_raw_logging_internal.a REQUIRED)
foreach(lib sqlite3 z zstd xxhash re2 cares crypt expat absl)
  find_library(LIB_${lib} ${lib} REQUIRED)
  add_library(ext_${lib} INTERFACE)
  target_link_libraries(ext_${lib} INTERFACE ${LIB_${lib}})
endforeach()
target_link_libraries(ext_sqlite3 INTERFACE m ${CMAKE_DL_LIBS} Threads::Threads)
target_link_libraries(ext_re2 INTERFACE Threads::Threads)
pkg_check_modules(RE2 REQUIRED re2)
foreach(lib ${RE2_STATIC_LIBRARIES})
  if(lib MATCHES "^absl_")
    find_library(LIB_${lib} lib${lib}.a REQUIRED)
    target_link_libraries(ext_re2 INTERFACE ${LIB_${lib}})
  endif()
endforeach()
add_library(ext_json INTERFACE)
if(NARAD_SANITIZE STREQUAL "asan")
  # Boost.JSON parses client input, so compile it with sanitizer and fuzzer instrumentation.
  file(CONFIGURE OUTPUT boost_json.cpp CONTENT "#include <boost/json/src.hpp>\n")
  add_library(boost_json STATIC ${CMAKE_BINARY_DIR}/boost_json.cpp)
  target_compile_options(boost_json PRIVATE -w)
  target_link_libraries(ext_json INTERFACE boost_json)
endif()
target_link_libraries(ext_json INTERFACE Boost::json)
# Static programs that run nodes use tcmalloc: glibc's allocator would take a quarter of a request's instructions.
if(NARAD_STATIC)
  find_library(LIB_tcmalloc_minimal tcmalloc_minimal REQUIRED)
  set(NARAD_MALLOC $<LINK_LIBRARY:WHOLE_ARCHIVE,${LIB_tcmalloc_minimal}>)
endif()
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

# ---- the source tree -----------------------------------------------------------------------
enable_testing()
include(packaging/cmake/precompiled-headers.cmake)
include(packaging/cmake/unity-build.cmake)
include(packaging/cmake/directory.cmake)
include(packaging/cmake/linked-packages.cmake)

# These directories, and groups of a directory, do no work for each message. Release builds optimise
# them for size, which takes far less time to compile. Membership and the node are not among them,
# because every reading of the clock and every call between nodes passes through them.
set(NARAD_CONTROL_PLANE
  pkg/objstore
  internal/core/config internal/cluster/metastore/rules internal/cluster/metastore/storage
  internal/storage/datadir internal/storage/tiering internal/storage/transfer
  internal/placement/balancer internal/placement/plans internal/placement/moves internal/placement/moves/host
  internal/messages/backlog internal/messages/queue_admin internal/messages/freeing internal/replication/scrub
  internal/offline/fsck internal/offline/quorum_recovery internal/offline/repair
  internal/operations/admin internal/operations/findings internal/operations/monitor internal/operations/quarantine
  internal/operations/rollback_watch internal/operations/store_admin
  internal/frontend/api/cluster internal/frontend/api/definitions internal/frontend/api/queues
  internal/frontend/api/topics internal/frontend/api/users internal/frontend/responses internal/frontend/ui
  cmd/flags cmd/narad cmd/narad-demo cmd/narad-docs)

# A directory comes after its dependencies. docs/architecture.md describes the folders of internal/.
foreach(dir
    pkg/base pkg/reasons pkg/json pkg/env pkg/async pkg/env/real pkg/sim pkg/sqlite pkg/seglog pkg/http pkg/jsonschema
    pkg/raft pkg/raft/sim_test pkg/metrics pkg/client pkg/objstore pkg/objstore/sim
    internal/core/model internal/core/wire internal/core/config internal/core/metrics
    internal/cluster/raftnode internal/cluster/metastore internal/cluster/metastore/sim_test internal/cluster/peer
    internal/cluster/membership internal/cluster/links
    internal/security
    internal/storage/partition_log internal/storage/delivery internal/storage/datadir internal/storage/fanout_cursors
    internal/storage/deduplication internal/storage/transfer internal/storage/partitions
    internal/storage/tiering/format internal/storage/tiering internal/storage/side_files
    internal/placement/spread internal/placement/planner internal/placement/balancer internal/placement/plans
    internal/placement/moves internal/placement/moves/host
    internal/messages/interface internal/messages/formats internal/messages/schemas internal/messages/ingress
    internal/messages/dispatch internal/messages/broker internal/messages/fanout internal/messages/deadletter
    internal/messages/backlog internal/messages/queue_admin internal/messages/freeing
    internal/replication/replicas internal/replication/scrub internal/replication/mirror
    internal/offline/salvage internal/offline/fsck internal/offline/repair internal/offline/quorum_recovery
    internal/operations/interface internal/operations/quarantine internal/operations/rollback_watch
    internal/operations/admin internal/operations/findings internal/operations/monitor
    internal/operations/store_admin internal/operations/backup
    internal/frontend/ui internal/frontend/responses internal/frontend/api internal/frontend/sqs
    internal/node
    internal/testing/nodetest internal/testing/simtest internal/testing/tidy
    cmd/flags cmd/narad/loadgen cmd/narad cmd/narad/e2e cmd/narad-bench cmd/narad-demo cmd/narad-docs cmd/narad-sim)
  add_subdirectory(${dir})
endforeach()

add_subdirectory(packaging)

get_property(_graph GLOBAL PROPERTY NARAD_GRAPH)
file(WRITE ${CMAKE_BINARY_DIR}/link_graph.txt "${_graph}")
