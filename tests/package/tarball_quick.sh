#!/bin/bash
# Makes the tarball from a finished build. It is complete, and serves a client in a root that has only the C and C++ libraries.
#
# usage: tarball_quick.sh WORK_DIR BUILD_DIR
# shellcheck source=tests/package/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
# shellcheck source=tests/package/tarball_lib.sh
. "$ROOT/tests/package/tarball_lib.sh"

TREE=$WORK/root/opt/coolbeans

is_complete()
{
    local file licence
    for file in man/man1/coolbeans.1 man/man8/coolbeans-{node,proxy}.8 doc/coolbeans/LICENSE \
        coolbeans/systemd/coolbeans{-node.service,-proxy.service,.conf}; do
        [ -s "$TREE/share/$file" ] || fail "share/$file is missing"
    done
    cmp /usr/share/zoneinfo/Europe/Berlin "$TREE/share/coolbeans/zoneinfo/Europe/Berlin"
    diff -r "$ROOT/proto" "$TREE/share/coolbeans/proto"
    grep -qs Canonical "$TREE"/share/doc/coolbeans/licences/*raft*.txt || fail "libraft's copyright is missing"
    for file in "$TREE"/lib/coolbeans/*; do
        licence=$(awk -v name="${file##*/}" '$1 == name && $3 ~ /=/ { print $2 }' "$TREE/share/doc/coolbeans/licences/INDEX")
        [ -f "$TREE/share/doc/coolbeans/licences/$licence" ] || fail "${file##*/} has no licence or no source"
    done
}

# A build with the headers of a later glibc always needs that glibc, so only Debian 12 can check the programs.
holds_the_floor()
{
    if dpkg --compare-versions "$(getconf GNU_LIBC_VERSION | cut -d ' ' -f 2)" le 2.36; then
        "$ROOT/scripts/check_floor" "$TREE"/bin/* "$TREE"/lib/coolbeans/*
    else
        say "the glibc floor is not checked on this host; tarball.sh checks it"
    fi
    echo 'int epoll_pwait2(void); int main(void) { return epoll_pwait2(); }' | cc -x c -o "$WORK/too-new" -
    ! "$ROOT/scripts/check_floor" "$WORK/too-new" 2>"$WORK/said" || fail 'check_floor accepts glibc 2.35'
    expect check_floor "$(cat "$WORK/said")" 'needs GLIBC_2.35 for epoll_pwait2'
}

"$ROOT/scripts/package" --tarball --from "$2"
unpack "$(tarball_in "$2/packages" "$(dpkg --print-architecture)")" "$WORK/root"
is_complete
holds_the_floor
ldd "$TREE"/bin/* | grep -oE '/[^ ]*/ld-linux[^ ]*' | sort -u | xargs cp --parents -t "$WORK/root"
# The host may have them in a folder that only its ld.so.conf names.
mkdir -p "$WORK/root/usr/lib"
ldd "$TREE"/bin/* | grep -oE '/[^ ]*/lib(c|m|dl|rt|pthread|gcc_s|stdc\+\+)\.so[^ ]*' | sort -u | xargs cp -t "$WORK/root/usr/lib"
ms=$(serves_in "$WORK/root")
say "passed; the first job took $ms ms"
