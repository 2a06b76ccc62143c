# Every third-party library of coolbeans, once, with its reason. Each is a Debian package;
# scripts/packages lists the package names. A header of a library is included from one folder only.
find_package(PkgConfig REQUIRED)
set(CB_DEPS_PREFIX ${CMAKE_SOURCE_DIR}/build/deps CACHE PATH "Where scripts/setup has built the libraries that the system lacks")

# Event loop, sockets, timers, signals in both daemons.
pkg_check_modules(UV REQUIRED IMPORTED_TARGET libuv>=1.44)
# Consensus: exactly the version that was read and is simulated. src/node/replica looks into libraft's
# structs, whose fields lie elsewhere in another release, under the same soname; 0.15 (Debian 12's own)
# even loses acknowledged jobs (Raft paper, figure 8). A node looks at the library that it loads as well.
set(CB_RAFT_VERSION 0.22.1)
file(GLOB built_raft CONFIGURE_DEPENDS ${CB_DEPS_PREFIX}/lib/libraft.a)
if(built_raft)
  set(RAFT_INCLUDEDIR ${CB_DEPS_PREFIX}/include)
  set(RAFT_LIBDIR ${CB_DEPS_PREFIX}/lib)
  add_library(PkgConfig::RAFT INTERFACE IMPORTED)
  target_link_libraries(PkgConfig::RAFT INTERFACE ${built_raft})
else()
  pkg_check_modules(RAFT REQUIRED IMPORTED_TARGET raft)
endif()
# For all targets, so that a test which compiles with an installed libraft also compiles with a built one.
include_directories(SYSTEM ${RAFT_INCLUDEDIR})
file(STRINGS ${RAFT_INCLUDEDIR}/raft.h CB_RAFT_LINES REGEX "^#define RAFT_VERSION_(MAJOR|MINOR|RELEASE) ")
string(REGEX REPLACE "[^0-9;]" "" CB_RAFT_FOUND "${CB_RAFT_LINES}")
string(REPLACE ";" "." CB_RAFT_FOUND "${CB_RAFT_FOUND}")
if(NOT CB_RAFT_FOUND STREQUAL CB_RAFT_VERSION)
  # Forget this library, so that the next run searches again.
  unset(__pkg_config_checked_RAFT CACHE)
  unset(pkgcfg_lib_RAFT_raft CACHE)
  message(FATAL_ERROR
    "coolbeans needs libraft ${CB_RAFT_VERSION}, but ${RAFT_INCLUDEDIR}/raft.h is version ${CB_RAFT_FOUND}. "
    "Run scripts/setup, which installs or builds the right version.")
endif()
# The durable state behind the job state machine.
set(CB_LMDB_PREFIX ${CB_DEPS_PREFIX} CACHE PATH "Where a static LMDB is, if the system's is unsuitable")
option(CB_REQUIRE_LARGE_PAGES "Fail if LMDB does not support pages above 4 KiB (for packages)" OFF)
file(GLOB built_lmdb CONFIGURE_DEPENDS ${CB_LMDB_PREFIX}/lib/liblmdb.a)
if(built_lmdb)
  set(LMDB_INCLUDE_DIR ${CB_LMDB_PREFIX}/include)
  set(LMDB_LIBRARY ${built_lmdb})
else()
  find_path(LMDB_INCLUDE_DIR lmdb.h REQUIRED)
  find_library(LMDB_LIBRARY lmdb REQUIRED)
endif()
file(STRINGS ${LMDB_INCLUDE_DIR}/lmdb.h lmdb_lines REGEX "^#define MDB_VERSION_(MAJOR|MINOR|PATCH)[ \t]")
string(REGEX REPLACE "[^0-9;]" "" lmdb_version "${lmdb_lines}")
string(REPLACE ";" "." lmdb_version "${lmdb_version}")
# The store reads LMDB's pages itself, in the layout of 0.9. The branches that led to 1.0 start at 0.9.70.
if(lmdb_version VERSION_GREATER_EQUAL 0.9.70)
  unset(LMDB_INCLUDE_DIR CACHE)
  unset(LMDB_LIBRARY CACHE)
  message(FATAL_ERROR
    "coolbeans needs LMDB 0.9, but found ${lmdb_version}, which has another file format. "
    "Run scripts/setup, or install LMDB 0.9.31 and set CMAKE_PREFIX_PATH.")
endif()
set(CB_LMDB_HAS_LARGE_PAGES ON)
if(lmdb_version VERSION_LESS 0.9.30)
  set(CB_LMDB_HAS_LARGE_PAGES OFF)
  set(severity WARNING)
  if(CB_REQUIRE_LARGE_PAGES)
    set(severity FATAL_ERROR)
  endif()
  message(${severity}
    "With LMDB ${lmdb_version}, a node does not start on a host with pages above 4 KiB, such as many arm64 hosts. "
    "Run scripts/setup, or install LMDB 0.9.31.")
endif()
add_library(cb_lmdb INTERFACE)
target_include_directories(cb_lmdb SYSTEM INTERFACE ${LMDB_INCLUDE_DIR})
target_link_libraries(cb_lmdb INTERFACE ${LMDB_LIBRARY})
# Proxy to node streams, C core only. grpc.pc drags in fifty abseil libraries; these two are enough.
find_path(GRPC_INCLUDE_DIR grpc/grpc.h REQUIRED)
find_library(GRPC_LIBRARY grpc REQUIRED)
find_library(GPR_LIBRARY gpr REQUIRED)
# The C core has its own version numbers, which are in the library's file name: 29 is gRPC 1.51, and 56 is 1.83.
file(REAL_PATH ${GRPC_LIBRARY} grpc_file)
string(REGEX MATCH "[.]so[.]([0-9]+)" grpc_suffix ${grpc_file})
set(CB_GRPC_CORE "${CMAKE_MATCH_1}")
if(NOT grpc_suffix OR CB_GRPC_CORE LESS 29)
  message(FATAL_ERROR
    "coolbeans needs the shared library of gRPC 1.51 or later (libgrpc.so.29), but found ${grpc_file}. "
    "Install a later gRPC and set CMAKE_PREFIX_PATH, or use the tarball: see docs/operations/other-installations.md.")
elseif(NOT CB_GRPC_CORE MATCHES "^(29|56)$")
  message(WARNING
    "${grpc_file} is neither gRPC 1.51 nor 1.83, the tested versions. "
    "Check this one with: ctest -R '^test_rpc_'")
endif()
add_library(cb_grpc INTERFACE)
target_include_directories(cb_grpc SYSTEM INTERFACE ${GRPC_INCLUDE_DIR})
target_link_libraries(cb_grpc INTERFACE ${GRPC_LIBRARY} ${GPR_LIBRARY})
target_compile_definitions(cb_grpc INTERFACE CB_GRPC_IS_1_51=$<EQUAL:${CB_GRPC_CORE},29>)
# The mangled name of absl::SetMutexDeadlockDetectionMode differs between Abseil's releases. It may be empty.
find_library(ABSL_SYNC_LIBRARY absl_synchronization)
execute_process(COMMAND ${CMAKE_NM} -D ${ABSL_SYNC_LIBRARY} OUTPUT_VARIABLE absl_symbols ERROR_QUIET)
string(REGEX MATCH "_ZN4absl[A-Za-z0-9_]*SetMutexDeadlockDetectionMode[A-Za-z0-9_]*" absl_set_mode "${absl_symbols}")
target_compile_definitions(cb_grpc INTERFACE CB_ABSL_SET_DEADLOCK_MODE="${absl_set_mode}")
# The messages in proto/. In 1.4.0 and before a hostile length overflows (CVE-2022-48468).
pkg_check_modules(PROTOBUF_C REQUIRED IMPORTED_TARGET libprotobuf-c>=1.4.1)
find_program(PROTOC protoc REQUIRED)
find_program(PROTOC_GEN_C protoc-gen-c REQUIRED)
# Batches the proxy's writes to its clients.
pkg_check_modules(URING REQUIRED IMPORTED_TARGET liburing)

# XXH3: checksums of records and digests of the state; header-only use, so it adds no symbol.
find_path(XXHASH_INCLUDE_DIR xxhash.h REQUIRED)
# SHA-256 of jobs that a policy compares. libmicrohttpd loads it already.
pkg_check_modules(NETTLE REQUIRED IMPORTED_TARGET nettle)
# HTTP for operators' health checks; runs in the node's loop by its epoll descriptor.
pkg_check_modules(MICROHTTPD REQUIRED IMPORTED_TARGET libmicrohttpd)
# TLS and certificates. Debian's gRPC loads it already.
pkg_check_modules(OPENSSL REQUIRED IMPORTED_TARGET openssl>=3.0)
# JSON of cluster.json and `coolbeans status --json`.
pkg_check_modules(JANSSON REQUIRED IMPORTED_TARGET jansson)
# The history of jobs, which is local to a node. Its upserts need 3.24, and 3.35 if they name no conflict target.
pkg_check_modules(SQLITE REQUIRED IMPORTED_TARGET sqlite3>=3.24)
# Compression and checksums of backups, which any language can then read. gRPC loads it already.
pkg_check_modules(ZLIB REQUIRED IMPORTED_TARGET zlib)
find_package(Threads REQUIRED)
if(CB_TESTS)
  pkg_check_modules(CMOCKA REQUIRED IMPORTED_TARGET cmocka) # unit tests
  if(CMOCKA_VERSION VERSION_GREATER_EQUAL 2) # it deprecates assertions whose replacements cmocka 1 lacks
    set_property(TARGET PkgConfig::CMOCKA APPEND PROPERTY INTERFACE_COMPILE_OPTIONS -Wno-deprecated-declarations)
  endif()
  pkg_check_modules(FUSE3 IMPORTED_TARGET fuse3)            # lossfs of the chaos rig; the quick tests do without
endif()
