narad_directory()

# The files are embedded at build time, so a change to one recompiles only assets.cpp.
file(GLOB files CONFIGURE_DEPENDS static/*.html static/*.css static/*.js static/*.svg)
add_custom_command(
  OUTPUT assets.cpp
  COMMAND ${CMAKE_COMMAND} "-DFILES=${files}" -DOUTPUT=${CMAKE_CURRENT_BINARY_DIR}/assets.cpp
          -P ${CMAKE_CURRENT_SOURCE_DIR}/embed-assets.cmake
  DEPENDS ${files} embed-assets.cmake
  VERBATIM)
add_library(internal_frontend_ui_assets STATIC ${CMAKE_CURRENT_BINARY_DIR}/assets.cpp)
target_link_libraries(internal_frontend_ui INTERFACE internal_frontend_ui_assets)
