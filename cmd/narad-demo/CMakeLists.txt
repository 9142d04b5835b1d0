narad_directory(
  DEPS pkg/base pkg/async pkg/env/real pkg/client internal/core/config cmd/flags cmd/narad cmd/narad/e2e
  EXCLUDE main.cpp)

add_executable(narad-demo main.cpp)
target_link_libraries(narad-demo PRIVATE cmd_narad-demo)
narad_compile_as(narad-demo small asio)
add_test(NAME cmd/narad-demo/Demo.SmallRun_LosesNothing
  COMMAND narad-demo $<TARGET_FILE:narad> --files 20)
set_tests_properties(cmd/narad-demo/Demo.SmallRun_LosesNothing PROPERTIES LABELS e2e TIMEOUT 300)
