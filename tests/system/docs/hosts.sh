#!/bin/bash
# Boots the hosts that the manual assumes, each with its own systemd, and runs a Python test on them (see hosts.py).
# Each host has the packages in /srv/packages. For the rollback, those of the previous release are in old/ there.
#
# usage: hosts.sh BUILD_DIR TEST HOST...    CBTEST_PACKAGES may name packages that are built already
BUILD=$(realpath "$1") TEST=$2
shift 2
# shellcheck source=tests/package/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/../../package/lib.sh" "$BUILD/package"
ADDRESS[e]=10.99.0.6

# Today's packaging around the programs of the last release, which saves a second optimised build.
build_older()
{
    local programs package name version
    programs=$("$ROOT/tests/run" -m cbtest.releases --bin "$BUILD/bin")
    version=$("$programs/coolbeans" --version | awk '{ print $2 }')
    mkdir "$WORK/old"
    for package in "$WORK"/*.deb; do
        name=$(dpkg-deb -f "$package" Package)
        rm -rf "$WORK/content"
        dpkg-deb -R "$package" "$WORK/content"
        sed -i "s/^Version: .*/Version: $version/" "$WORK/content/DEBIAN/control"
        cp "$programs/$name" "$WORK/content/usr/bin/"
        [ "$name" != coolbeans ] || copy_old_libraries "$programs/coolbeans-node" "$WORK/content/usr/lib/"
        dpkg-deb --root-owner-group -Znone -b "$WORK/content" "$WORK/old/${name}_$version.deb" >/dev/null
    done
}

[ -n "${CBTEST_PACKAGES-}" ] || "$ROOT/scripts/package" --from "$BUILD"
prepare "${CBTEST_PACKAGES:-$BUILD/packages}"
[ "$TEST" != rollback ] || build_older
CBTEST_HOSTS=''
for host in "$@"; do
    if [ "$TEST" = migration ]; then
        make "$host"
    else
        make "$host" without
    fi
    [ ! -d "$WORK/old" ] || cp -r "$WORK/old" "$WORK/$host/srv/packages/"
    machine_boot "$host"
    CBTEST_HOSTS+=" $host=${PID[$host]}"
done
machines_connect "$@"
CBTEST_HOSTS=$CBTEST_HOSTS "$ROOT/tests/run" "$ROOT/tests/system/docs/$TEST.py" --bin "$BUILD/bin" --work "$WORK"
