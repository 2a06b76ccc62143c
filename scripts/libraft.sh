# Builds libraft for a distribution that lacks the required version. Sourced by scripts/setup.
# shellcheck shell=bash
#
# The library is static and stays in the checkout, so it cannot replace the one that other programs on the host load.
RAFT_VERSION=0.22.1
RAFT_URL=https://github.com/cowsql/raft/archive/refs/tags/v$RAFT_VERSION.tar.gz
RAFT_SHA256=385f91a0b542ebe8b81c8f8500310dcd575fd028ea0cd2ede8807fa920dcf604
# Debian's raft_0.22.1.orig.tar.gz has the same files, but another commit id in its header.
RAFT_DEBIAN_SHA256=7e45b6f24f3671c9bfd5b146814493f87cb2e560712bd469c1f5969a4b94291a
RAFT_PREFIX=$ROOT/build/deps

# The stamp holds the prefix, because raft.pc is wrong after the checkout has moved.
raft_is_built()
{
    grep -qsxF "$RAFT_SHA256 $RAFT_PREFIX" "$RAFT_PREFIX/libraft.stamp"
}

raft_check_archive()
{
    local sum
    sum=$(sha256sum <"$1")
    [[ ${sum%% *} == "$RAFT_SHA256" || ${sum%% *} == "$RAFT_DEBIAN_SHA256" ]] ||
        die "$1 is not the release archive of libraft $RAFT_VERSION: its SHA-256 is ${sum%% *}, not $RAFT_SHA256." \
            "Get $RAFT_URL or Debian's raft_$RAFT_VERSION.orig.tar.gz, and run scripts/setup --raft-archive FILE"
}

raft_compile()
(
    cd "$1" && autoreconf --install &&
        ./configure --prefix="$RAFT_PREFIX" --libdir="$RAFT_PREFIX/lib" --disable-shared --with-pic --without-lz4 &&
        make -j "$(nproc)" install
)

# raft_build [ARCHIVE]: downloads the archive unless one is given.
raft_build()
{
    local archive=${1:-$RAFT_PREFIX/raft-$RAFT_VERSION.tar.gz} source=$RAFT_PREFIX/raft-source
    rm -rf "$source"
    mkdir -p "$source"
    if [ -z "$1" ]; then
        say "downloading libraft $RAFT_VERSION, which $SYSTEM lacks"
        curl --fail --silent --show-error --location --retry 3 --output "$archive" "$RAFT_URL" ||
            die "cannot download $RAFT_URL. Copy it to this host, and run scripts/setup --raft-archive FILE"
    fi
    raft_check_archive "$archive"
    say "building libraft $RAFT_VERSION into ${RAFT_PREFIX#"$ROOT"/}"
    tar -C "$source" --strip-components=1 --no-same-owner -xzf "$archive"
    logged libraft raft_compile "$source" || exit 1
    rm -r "$source"
    echo "$RAFT_SHA256 $RAFT_PREFIX" >"$RAFT_PREFIX/libraft.stamp"
}
