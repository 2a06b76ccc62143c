# Builds LMDB from Debian 13's source package, for a system whose own is unsuitable. Sourced by scripts/setup and scripts/tarball.
# shellcheck shell=bash
#
# Before 0.9.30, LMDB cannot split some pages that are larger than 4 KiB (ITS#9806), so a commit fails on many arm64 hosts.
# The library is static and stays in the checkout, so it cannot replace the one that other programs on the host load.
# shellcheck disable=SC2034 # scripts/setup reads these two
LMDB_VERSION_MIN=0.9.30 LMDB_VERSION_OTHER_FORMAT=0.9.70
LMDB_VERSION=0.9.31
LMDB_SHA256=d35d4f6f46313d62fd342c9dcbf574432919ce5e802d2b6cbe2ebd549821e5c4
LMDB_ARCHIVE=$ROOT/build/deps/lmdb_$LMDB_VERSION.orig.tar.gz
LMDB_POOL_PATH=pool/main/l/lmdb/${LMDB_ARCHIVE##*/}
LMDB_ADVICE="copy $LMDB_POOL_PATH from a Debian mirror to build/deps"

lmdb_has_archive()
{
    [ -f "$LMDB_ARCHIVE" ] && [ "$(sha256sum <"$LMDB_ARCHIVE")" = "$LMDB_SHA256  -" ]
}

# lmdb_download MIRROR: apt's helper uses apt's proxy settings, and verifies the checksum.
lmdb_download()
{
    ! lmdb_has_archive || return 0
    [ -n "$1" ] || return 1
    say "downloading LMDB $LMDB_VERSION"
    mkdir -p "${LMDB_ARCHIVE%/*}"
    rm -f "$LMDB_ARCHIVE"
    logged lmdb-download /usr/lib/apt/apt-helper -o Acquire::Retries=3 download-file "${1%/}/$LMDB_POOL_PATH" \
        "$LMDB_ARCHIVE" "SHA256:$LMDB_SHA256" && lmdb_has_archive
}

# lmdb_is_built PREFIX
lmdb_is_built()
{
    grep -qsxF "$LMDB_SHA256" "$1/lmdb.stamp"
}

# lmdb_build PREFIX COMPILER [FLAG...]
lmdb_build()
{
    local prefix=$1 source=$1/lmdb-source name
    shift
    say "building LMDB $LMDB_VERSION into ${prefix#"$ROOT"/}"
    rm -rf "$source"
    mkdir -p "$source" "$prefix"/{include,lib}
    tar -C "$source" --strip-components=3 --no-same-owner -xzf "$LMDB_ARCHIVE"
    for name in mdb midl; do
        logged lmdb "$@" -O2 -g -fPIC -pthread -fstack-protector-strong -U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=2 \
            -ffile-prefix-map="$source"=lmdb -c "$source/$name.c" -o "$source/$name.o" || exit 1
    done
    ar rcsD "$source/liblmdb.a" "$source"/{mdb,midl}.o
    cat "$source"/{COPYRIGHT,LICENSE} >"$prefix/lmdb.copyright"
    cp "$source/lmdb.h" "$prefix/include/"
    mv "$source/liblmdb.a" "$prefix/lib/"
    rm -r "$source"
    echo "$LMDB_SHA256" >"$prefix/lmdb.stamp"
}
