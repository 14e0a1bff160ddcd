# CMakeLists.txt - lets FetchContent and add_subdirectory() give the same targets as find_package(engset).
#
# Meson is the only description of the build. This file has it build with the project's compiler, flags and build type,
# and install into the build folder. The targets are those of cmake/engsetConfig.cmake.in for that folder.
cmake_minimum_required(VERSION 4.4)
project(engset C)
include(GNUInstallDirs)

if(CMAKE_CROSSCOMPILING)
  message(FATAL_ERROR "Engset is not cross-compiled through CMake. Install it with Meson and a cross file, and use find_package(engset).")
endif()
find_program(ENGSET_MESON meson)
if(NOT ENGSET_MESON)
  message(FATAL_ERROR "Engset is built with Meson, which was not found. Install Meson and Ninja (Debian: meson), or set ENGSET_MESON.")
endif()
set(ENGSET_MESON_OPTIONS "" CACHE STRING "List of further options for Engset's `meson setup`, such as -Dtls=disabled")

set(build "${CMAKE_CURRENT_BINARY_DIR}/meson")
set(prefix "${CMAKE_CURRENT_BINARY_DIR}/prefix")
# The command finds the libraries by this way from its own folder, also after `cmake --install`.
file(RELATIVE_PATH libdir "${CMAKE_INSTALL_FULL_BINDIR}/.." "${CMAKE_INSTALL_FULL_LIBDIR}")
if(libdir MATCHES "^\\.\\.")
  set(libdir lib)
endif()

string(TOUPPER "${CMAKE_BUILD_TYPE}" type)
if(type STREQUAL "DEBUG")
  set(buildtype debug)
elseif(type STREQUAL "RELEASE")
  set(buildtype release)
elseif(type STREQUAL "MINSIZEREL")
  set(buildtype minsize)
else()
  set(buildtype debugoptimized)
endif()

# b_lundef: with clang, the run-time library of a sanitizer is linked into programs only.
set(setup "${CMAKE_COMMAND}" -E env "CC=${CMAKE_C_COMPILER_LAUNCHER} ${CMAKE_C_COMPILER} ${CMAKE_C_COMPILER_ARG1}"
  "CFLAGS=${CMAKE_C_FLAGS}" "LDFLAGS=${CMAKE_SHARED_LINKER_FLAGS}"
  "${ENGSET_MESON}" setup "${build}" "${CMAKE_CURRENT_SOURCE_DIR}" "--prefix=${prefix}" "--libdir=${libdir}"
  -Dbuildtype=${buildtype} -Db_lundef=false -Dtests=disabled -Dhouse=disabled -Dexamples=disabled ${ENGSET_MESON_OPTIONS})
# Meson reads the compiler and its flags only for a new folder.
if(setup STREQUAL "${ENGSET_LAST_SETUP}" AND EXISTS "${build}/build.ninja")
  set(again --reconfigure)
else()
  set(again "")
  file(REMOVE_RECURSE "${build}" "${prefix}")
endif()
execute_process(COMMAND ${setup} ${again} RESULT_VARIABLE status OUTPUT_VARIABLE output ERROR_VARIABLE output)
if(NOT status EQUAL 0)
  message(FATAL_ERROR "Engset's `meson setup` failed (${status}):\n${output}")
endif()
set(ENGSET_LAST_SETUP "${setup}" CACHE INTERNAL "")

# CMake needs these before anything is built.
file(MAKE_DIRECTORY "${prefix}/include")
configure_file("${build}/cmake/engsetConfig.cmake" "${prefix}/${libdir}/cmake/engset/engsetConfig.cmake" COPYONLY)
include("${prefix}/${libdir}/cmake/engset/engsetConfig.cmake")

set(targets engset::engset engset::static engset::command)
foreach(target engset::tls engset::http engset::fetch engset::sql engset::guarded)
  if(TARGET ${target})
    list(APPEND targets ${target})
  endif()
endforeach()
set(files "")
foreach(target IN LISTS targets)
  get_target_property(file ${target} IMPORTED_LOCATION)
  list(APPEND files "${file}")
endforeach()
add_custom_target(engset_build ALL
  COMMAND "${ENGSET_MESON}" compile -C "${build}"
  COMMAND "${CMAKE_COMMAND}" -E env --unset=DESTDIR "${ENGSET_MESON}" install -C "${build}" --no-rebuild --only-changed --quiet
  BYPRODUCTS ${files} USES_TERMINAL VERBATIM)
foreach(target IN LISTS targets ITEMS engset::module)
  set_target_properties(${target} PROPERTIES IMPORTED_GLOBAL TRUE)
  add_dependencies(${target} engset_build)
endforeach()

# What an installed program needs when it runs.
install(DIRECTORY "${prefix}/${libdir}/" TYPE LIB FILES_MATCHING PATTERN "*.so.*" PATTERN cmake EXCLUDE PATTERN pkgconfig EXCLUDE)
install(DIRECTORY "${prefix}/bin/" TYPE BIN USE_SOURCE_PERMISSIONS)
