# What the tests of the packages share. Sourced with their arguments, after PAGE was set to the page of docs/ that they follow.
# With CBTEST_KEEP=1 their directory stays.
# shellcheck shell=bash
set -Eeuo pipefail
ROOT=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
SCRIPT=$(realpath "$0")
mkdir -p "$1"
KEPT=$(cd "$1" && pwd)
if [ "$(id -u)" != 0 ] || ! unshare --mount --pid --net true; then
    echo 'no namespaces here: skipped'
    exit 77
fi
WORK=$(mktemp -d "$KEPT/run.XXXXXX")
. "$ROOT/tests/package/machine.sh"
trap '[ $? = 0 ] || machines_tell >&4; machines_end; [ -n "${CBTEST_KEEP-}" ] || rm -rf "$WORK"' EXIT
exec 4>&1 # what fails may have its output in a file
trap '{ echo "line $LINENO of ${FUNCNAME[*]-main} failed, after:"; tail -n 30 "$WORK/said" 2>/dev/null; } >&4' ERR
trap 'exit 130' INT TERM HUP

say()
{
    printf '[%4ds] %s\n' "$SECONDS" "$*"
}

fail()
{
    echo "$*" >&4
    exit 1
}

# expect WHAT TEXT PATTERN: the pattern is there.
expect()
{
    grep -qE -- "$3" <<<"$2" || {
        printf '%s: there is no "%s" in\n%s\n' "$1" "$3" "$2"
        exit 1
    }
}

# refused MACHINE COMMAND PATTERN: the command fails, and prints the pattern.
refused()
{
    ! on "$1" "$2" >"$WORK/said" || fail "$2 succeeded: $(cat "$WORK/said")"
    expect "$2" "$(cat "$WORK/said")" "$3"
}

# page SECTION NUMBER: the commands of that block of the page $PAGE.
page()
{
    "$ROOT/tests/run" -m cbtest.manual block "docs/$PAGE" "$1" "$2" "$WORK/followed"
}

# Fails unless `page` was called for each block in the "runs:" comments, or for those that match $ONLY.
check_all_run()
{
    local claims
    claims=$("$ROOT/tests/run" -m cbtest.manual claims "$SCRIPT" | grep -e "${ONLY-}")
    touch "$WORK/followed"
    ! grep -vxFf "$WORK/followed" <<<"$claims" || fail 'these code blocks were not run'
}

# talk MACHINE COMMANDS [PORT]: what the queue there answers.
talk()
{
    on "$1" "exec 3<>/dev/tcp/127.0.0.1/${3-11300} && printf '$2quit\r\n' >&3 && timeout 20 cat <&3" | tr -d '\r'
}

pid_of()
{
    on "$1" "systemctl show --value -p MainPID coolbeans-$2" | grep -v '^$'
}

# --- packages ---

build()
{
    if [ -z "${1-}" ]; then
        say 'building the packages'
        "$ROOT/scripts/package"
        lintian --allow-root --fail-on error,warning "$ROOT"/build/packages/*.deb
    fi
    mkdir -p "$WORK/new"
    cp "${1-$ROOT/build/packages}"/*.deb "$WORK/"
}

# The same again, with a higher version.
build_newer()
{
    local package
    for package in "$WORK"/*.deb; do
        rm -rf "$WORK/content"
        dpkg-deb -R "$package" "$WORK/content"
        sed -i 's/^Version: /&9:/' "$WORK/content/DEBIAN/control"
        dpkg-deb --root-owner-group -Znone -b "$WORK/content" "$WORK/new/$(basename "$package")" >/dev/null
    done
}

# copy_old_libraries PROGRAM DIR: copies the libraries that an earlier release loads, and that today's packages do not depend on.
copy_old_libraries()
{
    ldd "$1" | awk '$1 ~ /^lib(raft|lmdb)[.]/ { print $3 }' | xargs -r cp -t "$2"
}

# make MACHINE [without]: with the packages in /srv/packages; without: there never was a beanstalkd.
make()
{
    machine_make "$1"
    mkdir -p "$WORK/$1/srv/packages"
    cp "$WORK"/*.deb "$WORK/$1/srv/packages/"
    printf '#!/bin/sh\nexec "$@"\n' >"$WORK/$1/usr/local/bin/sudo"
    chmod 755 "$WORK/$1/usr/local/bin/sudo"
    echo 'APT::Get::Assume-Yes "true";' >"$WORK/$1/etc/apt/apt.conf.d/yes"
    if [ "${2-}" = without ]; then
        rm "$WORK/$1/etc/default/beanstalkd" "$WORK/$1/etc/systemd/system/multi-user.target.wants/beanstalkd.service"
    fi
}

# use_image PACKAGE...: the machines get systemd and these. Tests share an image only if they name the same packages.
use_image()
{
    IMAGE=$KEPT/debian-$(cksum <<<"$*" | cut -d ' ' -f 1).tar
    machine_image "$IMAGE" systemd-sysv "$@"
}

# prepare [PACKAGES_DIR]: the packages in two versions, and a Debian that has what they depend on, since its machines have no way out.
prepare()
{
    local depends
    build "$@"
    build_newer
    mapfile -t depends < <(dependencies "$WORK"/*.deb)
    use_image needrestart debconf beanstalkd "${depends[@]}"
}
