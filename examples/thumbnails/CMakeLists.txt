# Builds one version of the service into build/release/VERSION, for `engset run` and `engset upgrade`.
cmake_minimum_required(VERSION 4.4)
project(thumbnails CXX)
set(CMAKE_CXX_STANDARD 20)
set(VERSION 1 CACHE STRING "the name of this version")

find_package(engset REQUIRED)
find_package(PNG REQUIRED)

set(directory "${CMAKE_BINARY_DIR}/release/${VERSION}")
add_library(thumbnails MODULE decoder.cpp service.cpp)
target_compile_definitions(thumbnails PRIVATE VERSION="${VERSION}")
target_link_libraries(thumbnails PRIVATE engset::module engset::http engset::fetch PNG::PNG)
set_target_properties(thumbnails PROPERTIES PREFIX "" LIBRARY_OUTPUT_DIRECTORY "${directory}")
add_custom_command(TARGET thumbnails POST_BUILD COMMAND sha256sum thumbnails.so > SHA256SUMS WORKING_DIRECTORY "${directory}")
