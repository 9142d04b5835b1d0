set(NARAD_PCH OFF)  # checksum_avx2.cpp is compiled for another processor than a precompiled header
narad_directory(EXT xxhash ALONE checksum_avx2.cpp)
if(CMAKE_SYSTEM_PROCESSOR MATCHES "x86_64|AMD64")
  set_source_files_properties(checksum_avx2.cpp PROPERTIES COMPILE_OPTIONS -mavx2)
endif()
