# Lists the Debian packages whose code is in the binary, and writes the list into the build directory for
# ../linked-libraries.cmake. Their versions are recorded, and their copyright files are installed.
# .ci/packages checks the list against the link command.
block()
  # The compiler uses the newest GCC that is installed.
  string(REGEX MATCH "/gcc/[^/]+/([0-9]+)" _ "${CMAKE_CXX_IMPLICIT_LINK_DIRECTORIES}")
  set(packages
    libabsl-dev
    libboost${Boost_VERSION_MAJOR}.${Boost_VERSION_MINOR}-dev
    libc-ares-dev
    libc6-dev
    libcli11-dev
    libcrypt-dev
    libexpat1-dev
    libgoogle-perftools-dev
    libre2-dev
    libsqlite3-dev
    libssl-dev
    libstdc++-${CMAKE_MATCH_1}-dev
    libxxhash-dev
    libzstd-dev
    zlib1g-dev)
  file(CONFIGURE OUTPUT linked-packages.cmake @ONLY CONTENT [[
set(NARAD_LINKED_PACKAGES "@packages@")
set(NARAD_SYSROOT "@CMAKE_SYSROOT@")
]])
endblock()
