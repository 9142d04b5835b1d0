# Unity builds: several sources of a target are compiled as one translation unit, so that the headers
# and the template instantiations that they share are compiled once. Names in anonymous namespaces
# must therefore be unique within a target. NARAD_UNITY_BATCH=1000 finds every clash.
#
# CMake's UNITY_BUILD is not used because it writes absolute paths into the generated files, which
# would keep checkouts from sharing the compiler cache.

# Sets OUT to the translation units for the given sources of TARGET: batches of nearly equal size,
# with at most NARAD_UNITY_BATCH sources each.
function(narad_unity_sources out target)
  list(LENGTH ARGN count)
  if(NARAD_UNITY_BATCH LESS 2 OR count LESS 2)
    set(${out} ${ARGN} PARENT_SCOPE)
    return()
  endif()
  math(EXPR batches "(${count} + ${NARAD_UNITY_BATCH} - 1) / ${NARAD_UNITY_BATCH}")
  file(RELATIVE_PATH dir ${CMAKE_SOURCE_DIR} ${CMAKE_CURRENT_SOURCE_DIR})
  set(units)
  foreach(batch RANGE 1 ${batches})
    math(EXPR first "${count} * (${batch} - 1) / ${batches}")
    math(EXPR size "${count} * ${batch} / ${batches} - ${first}")
    list(SUBLIST ARGN ${first} ${size} lines)
    list(TRANSFORM lines REPLACE "(.+)" "#include \"${dir}/\\1\"\n")
    list(JOIN lines "" text)
    file(CONFIGURE OUTPUT ${target}_${batch}.cpp CONTENT "${text}")
    list(APPEND units ${CMAKE_CURRENT_BINARY_DIR}/${target}_${batch}.cpp)
  endforeach()
  set(${out} ${units} PARENT_SCOPE)
endfunction()
