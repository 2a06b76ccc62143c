set(oldest_GNU 16)
set(oldest_Clang 22)
set(oldest ${oldest_${CMAKE_C_COMPILER_ID}})
if(NOT oldest OR CMAKE_C_COMPILER_VERSION VERSION_LESS oldest)
  message(FATAL_ERROR
    "coolbeans needs GCC ${oldest_GNU} or Clang ${oldest_Clang}, or a later one, but ${CMAKE_C_COMPILER} is "
    "${CMAKE_C_COMPILER_ID} ${CMAKE_C_COMPILER_VERSION}. "
    "Delete ${CMAKE_BINARY_DIR}, run scripts/setup, and put build/toolchain/bin first on the PATH.")
endif()
set(CMAKE_C_STANDARD 23)
set(CMAKE_C_STANDARD_REQUIRED ON)
set(CMAKE_C_EXTENSIONS OFF)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
# ar writes the index itself, so ranlib would only read each library again.
set(CMAKE_C_ARCHIVE_CREATE "<CMAKE_AR> qcs <TARGET> <LINK_FLAGS> <OBJECTS>")
set(CMAKE_C_ARCHIVE_APPEND "<CMAKE_AR> qs <TARGET> <LINK_FLAGS> <OBJECTS>")
set(CMAKE_C_ARCHIVE_FINISH "")

option(CB_TESTS "Build the tests; the presets turn this on" OFF)
# A new warning of an untested compiler must not stop a user's build.
set(is_tested_compiler OFF)
if(CMAKE_C_COMPILER_VERSION MATCHES "^${oldest}\\.")
  set(is_tested_compiler ON)
endif()
option(CB_WERROR "Treat warnings as errors (off for packagers)" ${is_tested_compiler})
set(CB_DEBUG_OPTIMIZATION -O1 CACHE STRING "The optimization flag of debug builds")
set(CB_DEBUG_INFO -g CACHE STRING "The debug information of debug builds; -g1 is enough for stack traces")
option(CB_LTO "Optimize the daemons as a whole (gcc; not in debug builds)" ON)
option(CB_FUZZ "Build the libFuzzer targets (needs clang)" OFF)
option(CB_COVERAGE "Instrument for coverage" OFF)
set(CB_SANITIZE "" CACHE STRING "Sanitizers, e.g. address,undefined or thread")

if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE RelWithDebInfo CACHE STRING "" FORCE)
endif()

# Every target of ours links this; it never reaches generated or third-party code.
add_library(cb_warnings INTERFACE)
target_compile_options(cb_warnings INTERFACE
  -Wall -Wextra -Wpedantic -Wshadow -Wconversion -Wsign-conversion -Wstrict-prototypes
  -Wmissing-prototypes -Wold-style-definition -Wundef -Wcast-qual -Wwrite-strings -Wformat=2
  -Wvla -Wswitch-enum -Wimplicit-fallthrough -Wpointer-arith)
if(CB_WERROR)
  target_compile_options(cb_warnings INTERFACE -Werror)
endif()

add_compile_definitions(_GNU_SOURCE)
add_compile_options(-fno-strict-aliasing)
# Without this, GCC's `= {0}` clears only the first member of a union. Clang clears all of it.
add_compile_options($<$<C_COMPILER_ID:GNU>:-fzero-init-padding-bits=all>)
# Debian's GCC does both by default, but others do not. Debuggers find the symbol packages by the id.
add_link_options(LINKER:--as-needed,--build-id)
if(CMAKE_BUILD_TYPE STREQUAL "Debug")
  add_compile_options(${CB_DEBUG_OPTIMIZATION} ${CB_DEBUG_INFO})
else()
  add_compile_options(-O2 -g -fstack-protector-strong)
  if(NOT CB_SANITIZE)
    # Ubuntu's compiler defines the macro itself, and a second definition causes a warning.
    execute_process(COMMAND ${CMAKE_C_COMPILER} -O2 -dM -E -x c /dev/null OUTPUT_VARIABLE predefined)
    if(NOT predefined MATCHES "_FORTIFY_SOURCE")
      add_compile_definitions(_FORTIFY_SOURCE=2)
    endif()
  endif()
  add_link_options(-Wl,-z,relro,-z,now)
endif()
# The daemons are optimized as a whole (the property CB_WHOLE_PROGRAM). The objects have plain code too,
# with which hundreds of tests link in no time.
if(CB_LTO AND CMAKE_C_COMPILER_ID STREQUAL "GNU" AND NOT CMAKE_BUILD_TYPE STREQUAL "Debug")
  add_compile_options(-flto -ffat-lto-objects)
  add_link_options($<IF:$<BOOL:$<TARGET_PROPERTY:CB_WHOLE_PROGRAM>>,-flto=auto,-fno-lto>)
endif()
if(CB_SANITIZE)
  add_compile_options(-fsanitize=${CB_SANITIZE} -fno-sanitize-recover=all -fno-omit-frame-pointer)
  add_link_options(-fsanitize=${CB_SANITIZE})
endif()
if(CB_SANITIZE MATCHES thread)
  # For every test, and the daemons that it starts: Debian's libgrpc is not instrumented.
  set(CB_TEST_ENVIRONMENT "TSAN_OPTIONS=suppressions='${CMAKE_SOURCE_DIR}/tests/tsan.supp'")
endif()
if(CB_COVERAGE)
  add_compile_options(--coverage)
  add_link_options(--coverage)
endif()
if(CB_FUZZ AND NOT CMAKE_C_COMPILER_ID STREQUAL "Clang")
  message(FATAL_ERROR "CB_FUZZ needs clang: libFuzzer is part of it. Use the 'fuzz' preset.")
endif()
# With CB_FUZZ the libraries are instrumented for coverage feedback, the fuzz programs link libFuzzer.
if(CB_FUZZ)
  add_compile_options(-fsanitize=fuzzer-no-link)
endif()
# CB_ASSERT does not depend on NDEBUG: assertions stay on in release.
