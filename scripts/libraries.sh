# Builds libraft and LMDB from Debian 13's source archives, for a system whose own are unsuitable. Sourced by scripts/setup and
# scripts/tarball. A library's NAME is that of its source package.
# shellcheck shell=bash
#
# The libraries are static and stay in the checkout, so they cannot replace those that other programs on the host load.
# Debian's compiler builds them, as it builds Debian's packages of them.
# Their own build systems are not used, because libraft's needs autotools and fails in a path with a space.
DEPS=$ROOT/build/deps
declare -A LIBRARY_VERSION=([raft]=0.22.1 [lmdb]=0.9.31)
declare -A LIBRARY_SHA256=(
    [raft]=7e45b6f24f3671c9bfd5b146814493f87cb2e560712bd469c1f5969a4b94291a
    [lmdb]=d35d4f6f46313d62fd342c9dcbf574432919ce5e802d2b6cbe2ebd549821e5c4
)
# For a host without a Debian mirror. This archive has the same files, but another commit id in its header.
RAFT_URL=https://github.com/cowsql/raft/archive/refs/tags/v${LIBRARY_VERSION[raft]}.tar.gz
RAFT_URL_SHA256=385f91a0b542ebe8b81c8f8500310dcd575fd028ea0cd2ede8807fa920dcf604

library_archive()
{
    echo "$1_${LIBRARY_VERSION[$1]}.orig.tar.gz"
}

library_pool_path()
{
    echo "pool/main/${1:0:1}/$1/$(library_archive "$1")"
}

library_advice()
{
    echo "copy $(library_pool_path "$1") from a Debian mirror to build/deps, and run this again"
}

# library_has_archive NAME [FILE]
library_has_archive()
{
    local file=${2:-$DEPS/$(library_archive "$1")} sum
    [ -f "$file" ] && sum=$(sha256sum <"$file") &&
        [[ ${sum%% *} == "${LIBRARY_SHA256[$1]}" || "$1 ${sum%% *}" == "raft $RAFT_URL_SHA256" ]]
}

# library_fetch NAME URL SHA256: apt's helper uses apt's proxy settings.
library_fetch()
{
    local file
    file=$DEPS/$(library_archive "$1")
    say "downloading ${file##*/}"
    mkdir -p "$DEPS"
    rm -f "$file"
    logged "$1-download" /usr/lib/apt/apt-helper -o Acquire::Retries=3 download-file "$2" "$file" "SHA256:$3" &&
        library_has_archive "$1"
}

# library_download NAME MIRROR...: tries each mirror.
library_download()
{
    local mirror
    ! library_has_archive "$1" || return 0
    for mirror in "${@:2}"; do
        ! library_fetch "$1" "${mirror%/}/$(library_pool_path "$1")" "${LIBRARY_SHA256[$1]}" || return 0
    done
    [ "$1" = raft ] && library_fetch raft "$RAFT_URL" "$RAFT_URL_SHA256"
}

# library_is_built NAME PREFIX
library_is_built()
{
    grep -qsxF "${LIBRARY_SHA256[$1]}" "$2/$1.stamp"
}

# compile_NAME PREFIX COMPILER...: runs in the unpacked archive, and leaves the objects there.
compile_lmdb()
{
    cat libraries/liblmdb/{COPYRIGHT,LICENSE} >"$1/lmdb.copyright"
    cp libraries/liblmdb/lmdb.h "$1/include/"
    logged lmdb "${@:2}" -c libraries/liblmdb/{mdb,midl}.c
}

# Tests also compile earlier releases, which need raft.pc and raft/uv.h.
compile_raft()
{
    sed 's/@enable_v0@/yes/' include/raft.h.in >include/raft.h
    cp LICENSE "$1/raft.copyright"
    cp -r include/{raft.h,raft} "$1/include/"
    cat >"$1/lib/pkgconfig/raft.pc" <<END
libdir=\${pcfiledir}/..
includedir=\${pcfiledir}/../../include
Name: raft
Description: libraft, built for coolbeans
Version: ${LIBRARY_VERSION[raft]}
Libs: -L\${libdir} -lraft
Cflags: -I\${includedir}
END
    # Debian's build has no assertions either. One rejects entries without a batch, which guard g12 needs.
    printf '%s\n' src/*.c | logged raft xargs -n 1 -P "$(nproc)" \
        "${@:2}" -DNDEBUG -std=c11 -fvisibility=hidden -D_GNU_SOURCE -DHAVE_LINUX_AIO_ABI_H -c
}

# library_build NAME PREFIX COMPILER [FLAG...]
library_build()
(
    name=$1 prefix=$2 source=$2/$1-source
    say "building lib$name ${LIBRARY_VERSION[$name]} into ${prefix#"$ROOT"/}"
    rm -rf "$source"
    mkdir -p "$source" "$prefix"/{include,lib/pkgconfig}
    cd "$source" || exit 1
    tar --strip-components=1 --no-same-owner -xz <"$DEPS/$(library_archive "$name")"
    "compile_$name" "$prefix" "${@:3}" -O2 -g -fPIC -pthread -fstack-protector-strong -U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=2 \
        -ffile-prefix-map="$source=$name"
    ar rcsD "lib$name.a" ./*.o
    mv "lib$name.a" "$prefix/lib/"
    rm -r "$source"
    echo "${LIBRARY_SHA256[$name]}" >"$prefix/$name.stamp"
)
