# Precompiled headers of third-party code: with or without Asio, for each level of optimisation.
# The debug preset, which clang-tidy uses, precompiles nothing, so that missing includes are detected.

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

# narad_add_pch(NAME OPTIONS HEADER...) builds pch/NAME.pch with the compiler options OPTIONS.
function(narad_add_pch name options)
  list(JOIN ARGN "\n#include " text)
  file(CONFIGURE OUTPUT ${name}.cpp CONTENT "#include ${text}\n")
  add_library(${name} OBJECT EXCLUDE_FROM_ALL ${CMAKE_CURRENT_BINARY_DIR}/${name}.cpp)
  target_compile_options(${name} PRIVATE ${options} -fpch-instantiate-templates "SHELL:-Xclang -emit-pch")
  # The file contains this checkout's path, so it is not cached, and ccache hashes NAME.pch.sum in its
  # place. ccache also hashes every header in it, because Clang lists those as dependencies of its users.
  set(file ${CMAKE_CURRENT_BINARY_DIR}/CMakeFiles/${name}.dir/${name}.cpp.o)
  set_target_properties(${name} PROPERTIES CXX_COMPILER_LAUNCHER "" NARAD_PCH_FILE ${file})
  file(CONFIGURE OUTPUT ${CMAKE_BINARY_DIR}/pch/${name}.pch.sum CONTENT "${text}\n")
  file(CREATE_LINK ${file} ${CMAKE_BINARY_DIR}/pch/${name}.pch SYMBOLIC)

  # Clang rejects a precompiled header if the mtime of any of its headers has changed. Package upgrades
  # install headers with old mtimes, which Ninja does not see as a change, so compare the mtimes here.
  execute_process(COMMAND ${CMAKE_CXX_COMPILER} -std=c++20 -M ${CMAKE_BINARY_DIR}/${name}.cpp
    OUTPUT_VARIABLE headers COMMAND_ERROR_IS_FATAL ANY)
  string(REGEX MATCHALL "/[^ \n]+" headers "${headers}")
  list(FILTER headers EXCLUDE REGEX "/${name}\\.cpp$")
  set(times)
  foreach(header ${headers})
    file(TIMESTAMP ${header} time "%s" UTC)
    string(APPEND times " ${time}")
  endforeach()
  string(SHA256 times "${times}")
  if(NOT times STREQUAL "${NARAD_PCH_STATE_${name}}")
    file(REMOVE ${file})
    set(NARAD_PCH_STATE_${name} ${times} CACHE INTERNAL "")
  endif()
endfunction()

# narad_compile_as(TARGET library|small|test) chooses TARGET's optimisation and precompiled header.
# REQUIRES: the caller's `has_asio` says whether TARGET links Asio, whose headers need its library.
function(narad_compile_as target kind)
  set(options ${NARAD_OPTIONS_${kind}})
  target_compile_options(${target} PRIVATE ${options})
  if(NOT NARAD_PCH)
    return()
  endif()
  get_target_property(type ${target} TYPE)
  if(type STREQUAL EXECUTABLE)
    # Use -fPIC instead of -fPIE, to match the precompiled header.
    set_target_properties(${target} PROPERTIES POSITION_INDEPENDENT_CODE OFF)
    target_compile_options(${target} PRIVATE -fPIC)
  endif()
  set(pch pch_${kind})
  if(has_asio)
    set(pch pch_asio_${kind})
  endif()
  narad_include_pch(${target} ${pch})
endfunction()

# Test sources are not optimised, which halves the time they take to compile. The libraries that
# they test are the ones that ship.
set(NARAD_OPTIONS_test -O0 -fno-sanitize=fuzzer-no-link)
set(NARAD_OPTIONS_library "")
set(NARAD_OPTIONS_small -Os)
if(NARAD_PCH)
  set(_common <algorithm> <array> <atomic> <charconv> <chrono> <cstdint> <cstdlib> <cstring> <deque> <functional>
    <map> <memory> <optional> <set> <span> <string> <string_view> <unordered_map> <utility> <variant> <vector>
    <boost/outcome/basic_result.hpp> <boost/outcome/policy/terminate.hpp> <boost/outcome/try.hpp>)
  set(_asio <boost/asio/any_completion_executor.hpp> <boost/asio/any_completion_handler.hpp>
    <boost/asio/any_io_executor.hpp> <boost/asio/associated_executor.hpp> <boost/asio/awaitable.hpp>
    <boost/asio/bind_cancellation_slot.hpp> <boost/asio/bind_executor.hpp> <boost/asio/buffer.hpp>
    <boost/asio/co_spawn.hpp> <boost/asio/io_context.hpp> <boost/asio/post.hpp> <boost/asio/this_coro.hpp>
    <boost/asio/use_awaitable.hpp> <boost/json.hpp> <boost/system/system_error.hpp>)
  set(_test <filesystem> <fstream> <gmock/gmock.h> <gtest/gtest.h>)
  narad_add_pch(pch_library "" ${_common})
  narad_add_pch(pch_asio_library "" ${_common} ${_asio})
  narad_add_pch(pch_asio_small "${NARAD_OPTIONS_small}" ${_common} ${_asio})
  narad_add_pch(pch_test "${NARAD_OPTIONS_test}" ${_common} ${_test})
  narad_add_pch(pch_asio_test "${NARAD_OPTIONS_test}" ${_common} ${_asio} ${_test})
endif()
