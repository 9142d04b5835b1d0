# Describes the libraries in the binary. NARAD_BUILD is the build directory.
include("${NARAD_BUILD}/linked-packages.cmake")

# Sets `out` to an item for each installed package of NARAD_LINKED_PACKAGES. An item has the package, its
# version, its source package and that one's version, with spaces between them. It is empty without dpkg.
function(linked_libraries out)
  execute_process(COMMAND dpkg-query "--admindir=${NARAD_SYSROOT}/var/lib/dpkg" -W
    -f [[${Package} ${Version} ${source:Package} ${source:Version}\n]] ${NARAD_LINKED_PACKAGES}
    OUTPUT_VARIABLE lines ERROR_QUIET)
  string(REGEX MATCHALL "[^ \n]+ [^ \n]+ [^ \n]+ [^ \n]+" found "${lines}")
  list(REMOVE_DUPLICATES found)
  set(${out} "${found}" PARENT_SCOPE)
endfunction()

# Writes a bill of materials in the format CycloneDX, which vulnerability scanners read.
# Debian's advisories name source packages. Trivy takes those from its own properties, and ignores `upstream`.
function(write_sbom path version)
  cmake_host_system_information(RESULT system QUERY DISTRIB_ID)
  cmake_host_system_information(RESULT release QUERY DISTRIB_VERSION_ID)
  set(components "{\"type\": \"operating-system\", \"name\": \"${system}\", \"version\": \"${release}\"}")
  linked_libraries(libraries)
  foreach(library ${libraries})
    string(REPLACE " " ";" words "${library}")
    list(POP_FRONT words package number source source_number)
    string(REPLACE "+" "%2B" escaped "${number}")
    list(APPEND components "{\"type\": \"library\", \"name\": \"${package}\", \"version\": \"${number}\", \
\"purl\": \"pkg:deb/${system}/${package}@${escaped}?distro=${system}-${release}&upstream=${source}\", \
\"properties\": [{\"name\": \"aquasecurity:trivy:SrcName\", \"value\": \"${source}\"}, \
{\"name\": \"aquasecurity:trivy:SrcVersion\", \"value\": \"${source_number}\"}]}")
  endforeach()
  list(JOIN components ",\n    " components)
  file(CONFIGURE OUTPUT "${path}" @ONLY CONTENT [[
{
  "bomFormat": "CycloneDX",
  "specVersion": "1.5",
  "version": 1,
  "metadata": {"component": {"type": "application", "name": "narad", "version": "@version@"}},
  "components": [
    @components@
  ]
}
]])
endfunction()
