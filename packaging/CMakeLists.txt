# The install rules, and the packages that CPack makes from them. See README.md.
# The directories are fixed, because the unit, the scripts and the manual name them.
set(doc share/doc/narad)
install(TARGETS narad RUNTIME DESTINATION bin)
install(PROGRAMS package-hook DESTINATION libexec/narad)
install(FILES systemd/sysusers.conf DESTINATION lib/sysusers.d RENAME narad.conf)
install(FILES systemd/tmpfiles.conf DESTINATION lib/tmpfiles.d RENAME narad.conf)
install(FILES ../README.md DESTINATION ${doc})
install(DIRECTORY ../docs DESTINATION ${doc})
install(FILES narad.json narad.default narad.logrotate narad.needrestart DESTINATION share/narad)
install(FILES monitoring/alerts.yml monitoring/dashboard.json DESTINATION share/narad/monitoring)
install(CODE "
  set(NARAD_SOURCE [[${CMAKE_SOURCE_DIR}]])
  set(NARAD_BUILD [[${CMAKE_BINARY_DIR}]])
  set(NARAD_COMMAND ${CMAKE_CROSSCOMPILING_EMULATOR} [[$<TARGET_FILE:narad>]])
  set(NARAD_VERSION [[${NARAD_VERSION}]])")
install(SCRIPT install-generated.cmake)

set(CPACK_PACKAGE_NAME narad)
set(CPACK_PACKAGE_VERSION ${NARAD_VERSION})
set(CPACK_PACKAGE_VENDOR "The Narad project")
set(CPACK_PACKAGE_CONTACT "The Narad project <narad@packages.example>" CACHE STRING "Maintainer of the packages")
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "Message broker for durable work queues")
set(CPACK_PACKAGE_DESCRIPTION
"Narad accepts messages over HTTP, and confirms each one only after syncing it
to disk. It moves partitions between the nodes of a cluster under load.
This package has the broker, its command-line client and an offline checker.")
set(CPACK_PACKAGE_FILE_NAME narad-${NARAD_VERSION}-linux-${CMAKE_SYSTEM_PROCESSOR})
set(CPACK_GENERATOR DEB RPM TGZ)
set(CPACK_SOURCE_GENERATOR "")
set(CPACK_PACKAGE_CHECKSUM SHA256)
set(CPACK_STRIP_FILES ON)
set(CPACK_VERBATIM_VARIABLES ON)
set(CPACK_PROJECT_CONFIG_FILE ${CMAKE_CURRENT_SOURCE_DIR}/cpack-formats.cmake)
set(CPACK_NARAD_PACKAGING ${CMAKE_CURRENT_SOURCE_DIR})
set(CPACK_NARAD_BUILD ${CMAKE_BINARY_DIR})
include(CPack)
