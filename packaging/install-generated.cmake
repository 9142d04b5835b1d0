# Installs the files that depend on the prefix, on the package format or on the built binary.
# NARAD_FORMAT is DEB, RPM or TGZ under CPack, and not set for `cmake --install`.
cmake_policy(VERSION 3.25)
set(here "${NARAD_SOURCE}/packaging")
set(prefix "${CMAKE_INSTALL_PREFIX}")
set(doc "${prefix}/share/doc/narad")
execute_process(COMMAND mktemp -d OUTPUT_VARIABLE work OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)

function(run)
  execute_process(COMMAND ${ARGN} COMMAND_ERROR_IS_FATAL ANY)
endfunction()
# A macro, so that the files reach the install manifest.
macro(install_as source destination)
  set(_destination "${destination}")
  cmake_path(GET _destination PARENT_PATH _directory)
  cmake_path(GET _destination FILENAME _name)
  file(INSTALL DESTINATION "${_directory}" TYPE FILE RENAME "${_name}" FILES "${source}")
endmacro()

# ---- the units
file(REAL_PATH "${prefix}" bindir)
string(APPEND bindir /bin)
set(unit_directory "${prefix}/lib/systemd/system")
if(NARAD_FORMAT STREQUAL "TGZ")
  set(bindir /usr/local/bin)
elseif(NARAD_FORMAT STREQUAL "DEB")
  set(unit_directory /lib/systemd/system) # where Debian 12 keeps units
endif()
foreach(unit narad.service narad-work@.service)
  configure_file("${here}/systemd/${unit}.in" "${work}/${unit}" @ONLY)
  install_as("${work}/${unit}" "${unit_directory}/${unit}")
endforeach()

# ---- the configuration: only a system-wide installation writes to /etc, and it replaces nothing there
macro(install_configuration source destination)
  if(prefix STREQUAL "/usr" AND NOT EXISTS "$ENV{DESTDIR}${destination}")
    install_as("${here}/${source}" "${destination}")
  endif()
endmacro()
install_configuration(narad.json /etc/narad/narad.json)
install_configuration(narad.default /etc/default/narad)
install_configuration(narad.logrotate /etc/logrotate.d/narad)
# An operator's own override is probably named narad.conf, and dpkg would stop to ask about that file.
install_configuration(narad.needrestart /etc/needrestart/conf.d/narad-package.conf)

# ---- manual pages and completions
run(${NARAD_COMMAND} man --dir "${work}/man")
run(gzip -9nr "${work}/man")
file(INSTALL DESTINATION "${prefix}/share" TYPE DIRECTORY FILES "${work}/man")
foreach(shell bash zsh fish)
  run(${NARAD_COMMAND} completion ${shell} OUTPUT_FILE "${work}/${shell}")
endforeach()
set(zsh_directory site-functions)
if(NARAD_FORMAT STREQUAL "DEB")
  set(zsh_directory vendor-completions)
endif()
install_as("${work}/bash" "${prefix}/share/bash-completion/completions/narad")
install_as("${work}/zsh" "${prefix}/share/zsh/${zsh_directory}/_narad")
install_as("${work}/fish" "${prefix}/share/fish/vendor_completions.d/narad.fish")

# ---- licences: Narad's own, and those of the libraries in the binary, from their Debian packages
install_as("${here}/copyright" "${doc}/copyright")
install_as("${NARAD_SOURCE}/LICENSE" "${doc}/licenses/common/Apache-2.0.txt")
include("${here}/linked-libraries.cmake")
foreach(package ${NARAD_LINKED_PACKAGES})
  set(notice ${NARAD_SYSROOT}/usr/share/doc/${package}/copyright)
  if(EXISTS ${notice})
    file(REAL_PATH ${notice} notice)
    install_as(${notice} "${doc}/licenses/${package}.txt")
  elseif(NARAD_FORMAT)
    message(FATAL_ERROR "${notice} is missing. Build the packages on Debian, with ./dev package.")
  else()
    message(WARNING "${notice} is missing, so the licence of ${package} is not installed.")
  endif()
endforeach()
# Debian's notices refer to these texts by their paths.
foreach(name BSD GPL-2 GPL-3 LGPL-2.1)
  if(EXISTS /usr/share/common-licenses/${name})
    install_as(/usr/share/common-licenses/${name} "${doc}/licenses/common/${name}.txt")
  endif()
endforeach()

write_sbom("${work}/sbom.cdx.json" "${NARAD_VERSION}")
install_as("${work}/sbom.cdx.json" "${prefix}/share/narad/sbom.cdx.json")

# ---- what Debian's policy adds
if(NARAD_FORMAT STREQUAL "DEB")
  set(ENV{LC_ALL} C)
  string(TIMESTAMP now "%a, %d %b %Y %H:%M:%S +0000" UTC)
  file(WRITE "${work}/changelog"
    "narad (${NARAD_VERSION}) stable; urgency=medium\n\n  * Release ${NARAD_VERSION}.\n\n -- ${NARAD_CONTACT}  ${now}\n")
  run(gzip -9n "${work}/changelog")
  install_as("${work}/changelog.gz" "${doc}/changelog.gz")
  install_as("${here}/deb/lintian-overrides" "${prefix}/share/lintian/overrides/narad")
endif()
file(REMOVE_RECURSE "${work}")
