#!/bin/bash
# Builds src/common/rpc with another gRPC, and runs its unit tests. For conda-forge's current one:
#
#   micromamba create -y -p "$PWD/build/grpc" -c conda-forge libgrpc
#   tests/package/grpc.sh build/grpc
set -euo pipefail
ROOT=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
PREFIX=$(realpath -e "${1:?usage: grpc.sh PREFIX}")
BUILD=$ROOT/build/other-grpc

# The log takes the warnings about other libraries in PREFIX, one for each program.
mkdir -p "$BUILD"
cmake -S "$ROOT" -B "$BUILD" -G Ninja -DCMAKE_BUILD_TYPE=Debug -DCB_TESTS=ON -DGRPC_INCLUDE_DIR="$PREFIX/include" \
    -DGRPC_LIBRARY="$PREFIX/lib/libgrpc.so" -DGPR_LIBRARY="$PREFIX/lib/libgpr.so" \
    -DABSL_SYNC_LIBRARY="$PREFIX/lib/libabsl_synchronization.so" >"$BUILD/configure.log" 2>&1 ||
    { tail -n 20 "$BUILD/configure.log" && exit 1; }
cmake --build "$BUILD" --target tests/unit/common/rpc/all
ctest --test-dir "$BUILD" --output-on-failure --no-tests=error -j 2 -R '^test_rpc_'
