narad_directory(
  DEPS pkg/base pkg/env pkg/async pkg/env/real pkg/http pkg/json pkg/client pkg/objstore
    internal/core/config internal/node internal/offline/salvage internal/offline/fsck internal/offline/quorum_recovery internal/offline/repair
    internal/storage/datadir internal/security internal/placement/plans internal/cluster/metastore cmd/narad/loadgen
    internal/operations/monitor
  EXT asio openssl
  TEST_DEPS internal/frontend/api internal/core/metrics
  ALONE cmd_version.cpp
  EXCLUDE main.cpp)
narad_embed(cmd_narad ${CMAKE_SOURCE_DIR}/packaging/monitoring/alerts.yml narad::cli::setup alert_rules)
set_source_files_properties(cmd_version.cpp PROPERTIES COMPILE_DEFINITIONS NARAD_VERSION="${NARAD_VERSION}")
add_custom_target(narad_commit_source BYPRODUCTS commit.cpp VERBATIM
  COMMAND ${CMAKE_COMMAND} -DSOURCE=${CMAKE_SOURCE_DIR} -DOUTPUT=${CMAKE_CURRENT_BINARY_DIR}/commit.cpp
    -P ${CMAKE_SOURCE_DIR}/packaging/write-commit.cmake)
add_library(narad_commit STATIC ${CMAKE_CURRENT_BINARY_DIR}/commit.cpp)
target_link_libraries(cmd_narad PRIVATE narad_commit)

add_executable(narad main.cpp)
target_link_libraries(narad PRIVATE cmd_narad)
if(NARAD_STATIC)
  # Use tcmalloc: glibc's allocator would take a quarter of a request's instructions.
  find_library(LIB_tcmalloc_minimal tcmalloc_minimal REQUIRED)
  target_link_libraries(narad PRIVATE $<LINK_LIBRARY:WHOLE_ARCHIVE,${LIB_tcmalloc_minimal}>)
endif()
