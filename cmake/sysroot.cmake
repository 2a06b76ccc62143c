# The toolchain of scripts/tarball. It builds for the processor CB_CPU (x86_64 or aarch64) with the libraries in CMAKE_SYSROOT.
set(CMAKE_TRY_COMPILE_PLATFORM_VARIABLES CB_CPU)
set(CMAKE_SYSTEM_NAME Linux)
set(CMAKE_SYSTEM_PROCESSOR ${CB_CPU})
set(triplet ${CB_CPU}-linux-gnu)
if(NOT CB_CPU STREQUAL CMAKE_HOST_SYSTEM_PROCESSOR)
  # Debian's cross GCC is too old for C23, so Clang compiles, with that GCC's linker and libgcc.
  set(CMAKE_C_COMPILER clang-22)
  set(CMAKE_C_COMPILER_TARGET ${triplet})
  set(CMAKE_C_COMPILER_EXTERNAL_TOOLCHAIN /usr)
endif()

# A compiler may prefer its own C library to the sysroot's.
set(libraries ${CMAKE_SYSROOT}/usr/lib/${triplet}:${CMAKE_SYSROOT}/lib/${triplet})
set(CMAKE_C_FLAGS_INIT "-isystem ${CMAKE_SYSROOT}/usr/include/${triplet} -isystem ${CMAKE_SYSROOT}/usr/include")
set(CMAKE_EXE_LINKER_FLAGS_INIT "-B${CMAKE_SYSROOT}/usr/lib/${triplet} -Wl,-rpath-link,${libraries}")
set(CMAKE_SKIP_RPATH ON)

set(CMAKE_FIND_ROOT_PATH_MODE_PROGRAM NEVER)
set(CMAKE_FIND_ROOT_PATH_MODE_LIBRARY ONLY)
set(CMAKE_FIND_ROOT_PATH_MODE_INCLUDE ONLY)
set(ENV{PKG_CONFIG_PATH} "")
set(ENV{PKG_CONFIG_SYSROOT_DIR} ${CMAKE_SYSROOT})
set(ENV{PKG_CONFIG_LIBDIR} ${CMAKE_SYSROOT}/usr/lib/${triplet}/pkgconfig:${CMAKE_SYSROOT}/usr/share/pkgconfig)

# The build runs a program that writes the manual pages. It needs the sysroot's C library, even on the same processor.
set(CMAKE_CROSSCOMPILING_EMULATOR qemu-${CB_CPU} -L ${CMAKE_SYSROOT} -E LD_LIBRARY_PATH=${libraries})
