# Writes OUTPUT, a source file that defines build_commit() and linked_libraries(). It is touched only if they have changed.
# `git archive` fills in the file `commit`, for builds outside a repository.
file(STRINGS "${SOURCE}/packaging/commit" commit LIMIT_COUNT 1)
if(NOT commit MATCHES "^[0-9a-f]+$" AND EXISTS "${SOURCE}/.git")
  execute_process(COMMAND git rev-parse --short HEAD WORKING_DIRECTORY "${SOURCE}"
    OUTPUT_VARIABLE commit OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
endif()
if(NOT commit MATCHES "^[0-9a-f]+$")
  set(commit unknown)
endif()
include("${SOURCE}/packaging/linked-libraries.cmake")
linked_libraries(libraries)
list(TRANSFORM libraries REPLACE "^[^ ]+ [^ ]+ (.*)" "\\1\\\\n")
list(SORT libraries)
list(JOIN libraries "" libraries)
file(CONFIGURE OUTPUT "${OUTPUT}" @ONLY CONTENT [[
namespace narad::cli {
const char* build_commit() { return "@commit@"; }
const char* linked_libraries() { return "@libraries@"; }
}
]])
