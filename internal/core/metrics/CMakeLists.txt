narad_directory(DEPS pkg/metrics)

# This test exists only if promtool is found. .ci/get-promtool downloads it.
find_program(PROMTOOL promtool HINTS ${CMAKE_SOURCE_DIR}/build/servers/usr/bin)
if(PROMTOOL)
  add_test(NAME internal/core/metrics/promtool
    COMMAND ${CMAKE_SOURCE_DIR}/.ci/promtool-check ${PROMTOOL} $<TARGET_FILE:internal_core_metrics_test>)
endif()
