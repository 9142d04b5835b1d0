# What differs between the package formats. CPack reads this file once for each format.
set(here ${CPACK_NARAD_PACKAGING})
set(CPACK_CUSTOM_INSTALL_VARIABLES NARAD_FORMAT=${CPACK_GENERATOR} "NARAD_CONTACT=${CPACK_PACKAGE_CONTACT}")
if(NOT CPACK_GENERATOR STREQUAL "TGZ")
  # Install as `DESTDIR=... cmake --install --prefix /usr` does, which also fills /etc.
  set(CPACK_SET_DESTDIR ON)
  set(CPACK_INSTALL_PREFIX /usr)
endif()

set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_SECTION net)
set(CPACK_DEBIAN_PACKAGE_DEPENDS
  "systemd | systemd-standalone-sysusers | systemd-sysusers, systemd | systemd-standalone-tmpfiles | systemd-tmpfiles")
set(NARAD_BUILD ${CPACK_NARAD_BUILD})
include(${here}/linked-libraries.cmake)
linked_libraries(sources)
list(TRANSFORM sources REPLACE "^[^ ]+ [^ ]+ ([^ ]+) (.*)" "\\1 (= \\2)")
list(JOIN sources ", " sources)
# CPack has no variable for the second field.
set(CPACK_DEBIAN_PACKAGE_RECOMMENDS "ca-certificates, logrotate\nStatic-Built-Using: ${sources}")
set(CPACK_DEBIAN_PACKAGE_CONTROL_EXTRA ${here}/deb/conffiles ${here}/deb/postinst ${here}/deb/prerm ${here}/deb/postrm)
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)

set(CPACK_RPM_FILE_NAME RPM-DEFAULT)
set(CPACK_RPM_PACKAGE_LICENSE Apache-2.0)
set(CPACK_RPM_PACKAGE_GROUP "System Environment/Daemons")
set(CPACK_RPM_PACKAGE_DESCRIPTION "${CPACK_PACKAGE_DESCRIPTION}")
set(CPACK_RPM_PACKAGE_RELOCATABLE OFF)
set(CPACK_RPM_PACKAGE_AUTOREQPROV no)
# What the scripts and package-hook run. On Debian, all but systemd are essential packages.
set(CPACK_RPM_PACKAGE_REQUIRES_POST "systemd, coreutils, grep")
set(CPACK_RPM_PACKAGE_REQUIRES_PREUN "systemd, coreutils")
set(CPACK_RPM_PACKAGE_REQUIRES_POSTUN systemd)
set(CPACK_RPM_POST_INSTALL_SCRIPT_FILE ${here}/rpm/post)
set(CPACK_RPM_PRE_UNINSTALL_SCRIPT_FILE ${here}/rpm/preun)
set(CPACK_RPM_POST_UNINSTALL_SCRIPT_FILE ${here}/rpm/postun)
# The binary is stripped and the manual pages are compressed already.
set(CPACK_RPM_SPEC_MORE_DEFINE
  "%define __os_install_post %{nil}\n%define _build_id_links none\nPackager: ${CPACK_PACKAGE_CONTACT}")
set(CPACK_RPM_USER_FILELIST
  "%config(noreplace) /etc/narad/narad.json" "%config(noreplace) /etc/default/narad"
  "%config(noreplace) /etc/logrotate.d/narad" "%config(noreplace) /etc/needrestart/conf.d/narad-package.conf")
set(CPACK_RPM_EXCLUDE_FROM_AUTO_FILELIST_ADDITION
  /etc/default /etc/logrotate.d /etc/needrestart /etc/needrestart/conf.d
  /usr/libexec /usr/lib/systemd /usr/lib/systemd/system /usr/lib/sysusers.d /usr/lib/tmpfiles.d
  /usr/share/man /usr/share/man/man1 /usr/share/man/man5 /usr/share/bash-completion
  /usr/share/bash-completion/completions /usr/share/zsh /usr/share/zsh/site-functions /usr/share/fish
  /usr/share/fish/vendor_completions.d)
set(ENV{LC_ALL} C)
string(TIMESTAMP day "%a %b %d %Y" UTC)
set(CPACK_RPM_CHANGELOG_FILE ${CPACK_PACKAGE_DIRECTORY}/_CPack_Packages/rpm-changelog)
file(WRITE ${CPACK_RPM_CHANGELOG_FILE}
  "* ${day} ${CPACK_PACKAGE_CONTACT} - ${CPACK_PACKAGE_VERSION}-1\n- Release ${CPACK_PACKAGE_VERSION}.\n")
