narad_directory(
  DEPS pkg/base pkg/env pkg/async pkg/env/real pkg/http pkg/json pkg/client pkg/config internal/node internal/fsck
  EXT asio openssl
  TEST_DEPS internal/api pkg/metrics
  EXCLUDE main.cpp)
set_source_files_properties(cmd_version.cpp PROPERTIES COMPILE_DEFINITIONS NARAD_VERSION="${NARAD_VERSION}")

add_executable(narad main.cpp)
target_link_libraries(narad PRIVATE cmd_narad)
if(NARAD_STATIC)
  # Use tcmalloc: glibc's allocator would take a quarter of a request's instructions.
  find_library(LIB_tcmalloc_minimal tcmalloc_minimal REQUIRED)
  target_link_libraries(narad PRIVATE $<LINK_LIBRARY:WHOLE_ARCHIVE,${LIB_tcmalloc_minimal}>)
endif()
