#!/bin/bash
# Builds both tarballs on an amd64 host. In bare Debian 12 and 13 roots, `coolbeans serve` serves a client library within 2 s.
# The arm64 programs do the same under qemu-user, without a time limit, and open the stored clusters, which amd64 wrote.
#
# usage: tarball.sh WORK_DIR [PACKAGES_DIR]
# shellcheck source=tests/package/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
# shellcheck source=tests/package/tarball_lib.sh
. "$ROOT/tests/package/tarball_lib.sh"

PACKAGES=${2-$ROOT/build/packages}
LIMIT_MS=2000

# make_root CODENAME ARCH MMDEBSTRAP_OPTIONS...: unpacks a Debian and the tarball in $WORK/CODENAME-ARCH.
make_root()
{
    local image=$KEPT/bare-$1-$2.tar root=$WORK/$1-$2
    if [ ! -s "$image" ]; then
        mmdebstrap --quiet --aptopt='Acquire::Retries "3"' --format=tar --architectures="$2" "${@:3}" "$1" "$image.new"
        mv "$image.new" "$image"
    fi
    mkdir "$root"
    tar -C "$root" -xf "$image"
    unpack "$(tarball_in "$PACKAGES" "$2")" "$root"
    "$ROOT/scripts/check_floor" "$root"/opt/coolbeans/{bin,lib/coolbeans}/*
}

# emulate ROOT: replaces the daemons by scripts that call qemu, so that the host needs no binfmt_misc entry. `serve` starts the
# daemons that are beside the real program. ROOT/emulated has all three.
emulate()
{
    local tree=$1/opt/coolbeans program real
    mkdir "$tree/real" "$1/emulated"
    mv "$tree"/bin/coolbeans-* "$tree/real"
    for program in coolbeans coolbeans-node coolbeans-proxy; do
        real=$tree/real/$program
        [ -e "$real" ] || real=$tree/bin/$program
        printf '#!/bin/bash\nexec qemu-aarch64 -L %q %q "$@"\n' "$1" "$real" >"$1/emulated/$program"
        chmod 755 "$1/emulated/$program"
    done
    cp "$1"/emulated/coolbeans-* "$tree/bin"
}

if [ $# = 1 ]; then
    "$ROOT/scripts/package" --tarball --arch amd64
    "$ROOT/scripts/package" --tarball --arch arm64
fi
for codename in bookworm trixie; do
    make_root "$codename" amd64 --variant=minbase
    ms=$(serves_in "$WORK/$codename-amd64")
    say "$codename amd64: the first job took $ms ms"
    [ "$ms" -le "$LIMIT_MS" ] || fail "that is more than $LIMIT_MS ms"
done
for codename in bookworm trixie; do
    root=$WORK/$codename-arm64
    make_root "$codename" arm64 --variant=extract --include=base-files,libstdc++6 --skip=check/qemu
    emulate "$root"
    ms=$(serves "$root" "$root/emulated/coolbeans" serve -l 127.0.0.1 -b "$root/data")
    say "$codename arm64: the first job took $ms ms"
done
"$ROOT/tests/run" "$ROOT/tests/system/upgrade/stored.py" --bin "$root/emulated" it_goes_on one_node_of_it_is_recovered
say passed
