narad_directory(DEPS pkg/base internal/core/config internal/core/metrics internal/testing/tidy cmd/narad
  EXCLUDE main.cpp)
add_executable(narad-docs main.cpp)
target_link_libraries(narad-docs PRIVATE cmd_narad-docs)
