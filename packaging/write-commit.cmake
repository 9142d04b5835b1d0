# Writes OUTPUT, a source file that defines build_commit(). It is touched only if the commit has changed.
# `git archive` fills in the file `commit`, for builds outside a repository.
file(STRINGS "${SOURCE}/packaging/commit" commit LIMIT_COUNT 1)
if(NOT commit MATCHES "^[0-9a-f]+$" AND EXISTS "${SOURCE}/.git")
  execute_process(COMMAND git rev-parse --short HEAD WORKING_DIRECTORY "${SOURCE}"
    OUTPUT_VARIABLE commit OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
endif()
if(NOT commit MATCHES "^[0-9a-f]+$")
  set(commit unknown)
endif()
file(CONFIGURE OUTPUT "${OUTPUT}" @ONLY CONTENT [[
namespace narad::cli {
const char* build_commit() { return "@commit@"; }
}
]])
