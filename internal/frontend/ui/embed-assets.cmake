# Writes the definition of narad::ui::assets() to OUTPUT, with one entry for each of FILES.
cmake_minimum_required(VERSION 3.25)

set(type.html "text/html; charset=utf-8")
set(type.css "text/css; charset=utf-8")
set(type.js "text/javascript; charset=utf-8")
set(type.svg "image/svg+xml")

set(entries "")
foreach(file ${FILES})
  get_filename_component(name ${file} NAME)
  get_filename_component(extension ${file} LAST_EXT)
  file(SHA256 ${file} hash)
  string(SUBSTRING ${hash} 0 16 hash)
  file(READ ${file} bytes HEX)
  string(REGEX REPLACE "(..)" "\\\\x\\1" bytes "${bytes}")
  string(APPEND entries
    "      {\"${name}\"sv, \"${type${extension}}\"sv, R\"(\"${hash}\")\"sv, \"${bytes}\"sv},\n")
endforeach()

file(WRITE ${OUTPUT} "#include \"internal/frontend/ui/assets.h\"
namespace narad::ui {
std::span<const Asset> assets() {
  using namespace std::string_view_literals;
  static constexpr Asset kAssets[] = {
${entries}  };
  return kAssets;
}
}
")
