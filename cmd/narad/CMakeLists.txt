narad_directory(
  DEPS pkg/base pkg/reasons pkg/json pkg/env pkg/async pkg/env/real pkg/http pkg/client pkg/objstore
    internal/core/model internal/core/config internal/cluster/metastore internal/security
    internal/storage/datadir internal/placement/plans internal/offline/salvage internal/offline/fsck
    internal/offline/repair internal/offline/quorum_recovery internal/operations/findings
    internal/operations/monitor internal/operations/backup internal/frontend/responses internal/node
    cmd/narad/loadgen
  EXT asio openssl
  TEST_DEPS pkg/sim internal/core/metrics internal/frontend/api
  EXCLUDE main.cpp
  ALONE cmd_version.cpp)
set_source_files_properties(cmd_version.cpp PROPERTIES COMPILE_DEFINITIONS NARAD_VERSION="${NARAD_VERSION}")
add_custom_target(narad_commit_source BYPRODUCTS commit.cpp VERBATIM
  COMMAND ${CMAKE_COMMAND} -DSOURCE=${CMAKE_SOURCE_DIR} -DNARAD_BUILD=${CMAKE_BINARY_DIR} -DOUTPUT=${CMAKE_CURRENT_BINARY_DIR}/commit.cpp
    -P ${CMAKE_SOURCE_DIR}/packaging/write-commit.cmake)
add_library(narad_commit STATIC ${CMAKE_CURRENT_BINARY_DIR}/commit.cpp)
target_link_libraries(cmd_narad PRIVATE narad_commit)

add_executable(narad main.cpp)
target_link_libraries(narad PRIVATE cmd_narad ${NARAD_MALLOC})
narad_compile_as(narad library asio)
if(NARAD_STATIC)
  narad_link_libraries_first(narad cmd/narad)
endif()
