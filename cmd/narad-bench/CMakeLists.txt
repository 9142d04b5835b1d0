narad_directory(DEPS pkg/base cmd/narad/e2e EXT json TEST_DEPS pkg/env/real pkg/seglog pkg/objstore)
target_link_libraries(cmd_narad-bench_tiering_bench PRIVATE pkg_objstore_fixtures)
