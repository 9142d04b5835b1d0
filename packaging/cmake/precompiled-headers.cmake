# Precompiled headers, in five layers. Each layer extends the one before it, and is built for each
# kind of target that needs it: library (-O2), small (-Oz) or test (-O0).
#
#   base        the standard library, Boost.JSON and pkg/base; for tests, also GoogleTest
#   asio        Asio, pkg/env and pkg/async; for tests, also the simulator
#   metastore   the metastore, and the other headers that most of its users include
#   partitions  the open partitions, and the calls between nodes
#   node        the whole node
#
# A change to a header recompiles every user of its layer, so list only what most of them include.
# The debug preset precompiles nothing, so that missing includes are detected.
set(NARAD_PCH_base <algorithm> <array> <atomic> <charconv> <chrono> <cstdint> <cstdlib> <cstring> <deque>
  <functional> <list> <map> <memory> <optional> <set> <span> <string> <string_view> <unordered_map> <utility>
  <variant> <vector> <boost/json.hpp> <pkg/base/assert.h> <pkg/base/text.h> <pkg/json/writer.h>)
set(NARAD_PCH_base_test <filesystem> <fstream> <gmock/gmock.h> <gtest/gtest.h>)
set(NARAD_PCH_asio <boost/asio/bind_cancellation_slot.hpp> <boost/asio/bind_executor.hpp> <boost/asio/co_spawn.hpp>
  <boost/asio/post.hpp> <boost/system/system_error.hpp> <pkg/async/task_group.h> <pkg/async/timeout.h>)
set(NARAD_PCH_asio_test <pkg/sim/solo.h>)
set(NARAD_PCH_metastore <internal/cluster/metastore/metastore.h> <internal/core/model/messages/message.h> <internal/core/model/queues/queue.h>
  <internal/core/model/operations/listing.h> <pkg/http/router.h> <pkg/seglog/recovery.h>)
set(NARAD_PCH_partitions <internal/storage/partitions/partitions.h> <internal/cluster/peer/peers.h>
  <internal/cluster/peer/server.h> <internal/core/wire/broker_messages.h> <internal/messages/interface/broker.h>
  <internal/storage/delivery/journal/stored_leases.h> <pkg/async/concurrent_tasks.h> <pkg/metrics/registry.h>)
set(NARAD_PCH_node <internal/node/node.h>)
set(NARAD_PCH_LAYERS base asio metastore partitions node)

# Test sources are not optimised, which halves the time they take to compile. The libraries that
# they test are the ones that ship.
set(NARAD_OPTIONS_test -O0 -fno-sanitize=fuzzer-no-link)
set(NARAD_OPTIONS_library "")
set(NARAD_OPTIONS_small -Oz)

# Makes TARGET's sources use the precompiled header NAME. Its path is relative to the build
# directory, because CMake's REUSE_FROM would put the checkout's path in ccache's key.
function(narad_include_pch target name)
  target_compile_options(${target} PRIVATE "SHELL:-Winvalid-pch -include-pch pch/${name}.pch")
  # The first dependency also covers sources that are added later. The second rebuilds after a change.
  add_dependencies(${target} ${name})
  get_target_property(sources ${target} SOURCES)
  get_target_property(file ${name} NARAD_PCH_FILE)
  set_property(SOURCE ${sources} APPEND PROPERTY OBJECT_DEPENDS ${file})
endfunction()

# Builds pch/pch_LAYER_KIND.pch for every layer.
function(narad_add_pchs kind)
  set(parent)
  foreach(layer ${NARAD_PCH_LAYERS})
    set(name pch_${layer}_${kind})
    set(headers ${NARAD_PCH_${layer}} ${NARAD_PCH_${layer}_${kind}})
    list(TRANSFORM headers REPLACE "(.+)" "#include \\1\n")
    list(JOIN headers "" text)
    file(CONFIGURE OUTPUT ${name}.cpp CONTENT "${text}")
    add_library(${name} OBJECT EXCLUDE_FROM_ALL ${CMAKE_BINARY_DIR}/${name}.cpp)
    target_compile_options(${name} PRIVATE ${NARAD_OPTIONS_${kind}} -fpch-instantiate-templates "SHELL:-Xclang -emit-pch")
    if(parent)
      narad_include_pch(${name} ${parent})
    endif()
    # The file contains this checkout's path, so it is not cached, and ccache hashes NAME.pch.sum in its
    # place. ccache also hashes every header in it, because Clang lists those as dependencies of its users.
    set(file ${CMAKE_BINARY_DIR}/CMakeFiles/${name}.dir/${name}.cpp.o)
    set_target_properties(${name} PROPERTIES CXX_COMPILER_LAUNCHER "${NARAD_UNCACHED_LAUNCHER}" NARAD_PCH_FILE ${file})
    file(CONFIGURE OUTPUT pch/${name}.pch.sum CONTENT "${text}")
    file(CREATE_LINK ${file} ${CMAKE_BINARY_DIR}/pch/${name}.pch SYMBOLIC)
    set(parent ${name})
  endforeach()
endfunction()

# Clang rejects a precompiled header if the mtime of any of its headers has changed. Package upgrades
# install headers with old mtimes, which Ninja does not see as a change, so compare the mtimes here.
function(narad_remove_stale_pchs)
  set(sources ${NARAD_PCH_LAYERS})
  list(TRANSFORM sources REPLACE "(.+)" "#include \"pch_\\1_test.cpp\"\n")
  list(JOIN sources "" text)
  file(CONFIGURE OUTPUT pch_all.cpp CONTENT "${text}")
  get_directory_property(definitions COMPILE_DEFINITIONS)
  list(TRANSFORM definitions PREPEND -D)
  if(CMAKE_CROSSCOMPILING)
    set(target --target=${CMAKE_CXX_COMPILER_TARGET} --sysroot=${CMAKE_SYSROOT})
  endif()
  execute_process(COMMAND ${CMAKE_CXX_COMPILER} -std=c++20 ${target} ${definitions} -I${CMAKE_SOURCE_DIR} -M -MG pch_all.cpp
    WORKING_DIRECTORY ${CMAKE_BINARY_DIR} OUTPUT_VARIABLE headers COMMAND_ERROR_IS_FATAL ANY)
  # Leave out the project's headers. A second slash keeps those of a sysroot in the build directory.
  string(REPLACE " ${CMAKE_BINARY_DIR}/sysroot/" " /${CMAKE_BINARY_DIR}/sysroot/" headers "${headers}")
  string(REPLACE " ${CMAKE_SOURCE_DIR}/" " " headers "${headers}")
  string(REGEX MATCHALL " /[^ \n]+" headers "${headers}")
  list(TRANSFORM headers STRIP)
  list(SORT headers)
  set(times)
  foreach(header ${headers})
    file(TIMESTAMP ${header} time "%s" UTC)
    string(APPEND times " ${time}")
  endforeach()
  string(SHA256 times "${times}")
  if(NOT times STREQUAL "${NARAD_PCH_STATE}")
    file(GLOB files ${CMAKE_BINARY_DIR}/CMakeFiles/pch_*.dir/*.o)
    foreach(file ${files})
      file(REMOVE ${file})
    endforeach()
    set(NARAD_PCH_STATE ${times} CACHE INTERNAL "")
  endif()
endfunction()

# narad_compile_as(TARGET library|small|test LAYER) chooses TARGET's optimisation and precompiled header.
# REQUIRES: unless LAYER is base, TARGET links Asio, whose headers need its library.
function(narad_compile_as target kind layer)
  target_compile_options(${target} PRIVATE ${NARAD_OPTIONS_${kind}})
  set_target_properties(${target} PROPERTIES NARAD_KIND ${kind})
  if(NOT NARAD_PCH)
    return()
  endif()
  get_target_property(type ${target} TYPE)
  if(type STREQUAL EXECUTABLE)
    # Use -fPIC instead of -fPIE, to match the precompiled header.
    set_target_properties(${target} PROPERTIES POSITION_INDEPENDENT_CODE OFF)
    target_compile_options(${target} PRIVATE -fPIC)
  endif()
  narad_include_pch(${target} pch_${layer}_${kind})
endfunction()

if(NARAD_PCH)
  foreach(kind library small test)
    narad_add_pchs(${kind})
  endforeach()
  narad_remove_stale_pchs()
endif()
