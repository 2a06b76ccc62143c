#!/bin/bash
# The packages refuse to replace a running release that is too old, and restart a proxy of the last release only if its
# cluster is new enough. The maintainer scripts run on a folder; upgrade/too_old.py tries the probe with a real proxy.
# shellcheck disable=SC2016 # the stubs expand their own variables
set -euo pipefail
ROOT=$(realpath "$(dirname "${BASH_SOURCE[0]}")/../..")
DEBIAN=$ROOT/deploy/debian
TOP=$(mktemp -d)
trap 'rm -r "$TOP"' EXIT
HELPERS=$TOP/usr/share/coolbeans-proxy
mkdir -p "$TOP"/{bin,etc/coolbeans,var/lib,run/systemd/system,proc/7} "$HELPERS"
touch "$TOP/proc/7/exe"
echo 'nodes = a:1' >"$TOP/etc/coolbeans/proxy.conf"
cp "$DEBIAN"/helpers/* "$HELPERS"
PATH=$TOP/bin:$PATH

# stub PATH COMMANDS
stub()
{
    printf '#!/bin/sh\n%s\n' "$2" >"$1"
    chmod 755 "$1"
}
stub "$TOP/bin/systemctl" 'case $* in *MainPID*) echo "$MAIN_PID" ;; is-active*) [ "$MAIN_PID" != 0 ] ;; esac'
stub "$TOP/bin/setpriv" '[ -n "$PRINTS" ] && echo "$PRINTS"'
stub "$TOP/bin/deb-systemd-invoke" 'echo "$1"'
stub "$TOP/bin/coolbeans-proxy" true
stub "$HELPERS/probe-cluster" 'exit "$PROBE"'
export MAIN_PID=7 PRINTS PROBE

# script FILE ARGUMENT...
script()
{
    sh -c "$(sed "/^#RUNNING#/r $DEBIAN/shared/running.sh" "$DEBIAN/$1" |
        sed -E "s#([ =\"])/(etc|run|var|proc|usr/share)/#\1$TOP/\2/#g")" "$@" 2>&1
}

fail()
{
    echo "$*"
    exit 1
}

# preinst STATUS INSTALLED_VERSION VERSION_LINE_OF_THE_PROCESS
preinst()
{
    local daemon status printed
    for daemon in node proxy; do
        status=0
        printed=$(PRINTS=$3 script "coolbeans-$daemon.preinst" upgrade "$2") || status=$?
        [ "$status" = "$1" ] || fail "$daemon, $2 installed, '$3' runs: exit status $status: $printed"
        [ "$status" = 0 ] || [[ $printed = *"$PEER"*'all hosts'* ]] || fail "it does not name both ways: $printed"
    done
}

# postinst RESTARTS FEATURE_LEVEL_OF_THE_PROCESS STATUS_OF_THE_PROBE
postinst()
{
    local printed restarts=no is_kept=no
    printed=$(PRINTS=${2:+(feature level $2)} PROBE=$3 script coolbeans-proxy.postinst configure)
    [[ $printed != *try-restart* ]] || restarts=yes
    [ ! -e "$TOP/run/coolbeans-proxy.kept" ] || is_kept=yes
    [[ $restarts = "$1" && $is_kept != "$1" ]] || fail "level '$2', probe $3: restarts: $restarts, kept: $is_kept: $printed"
}

LEVEL=$(sed -n 's/^#define CB_VERSION_LOWEST_LEVEL //p' "$ROOT/src/common/version/cb_version.h")
PEER=$(sed -n 's/^#define CB_VERSION_OLDEST_PEER "\(.*\)"/\1/p' "$ROOT/src/common/version/cb_version.h")
OLDER="coolbeans-node 0.8.0 (commit 1234567, feature level $((LEVEL - 1)))"
preinst 1 0.8.0+deb12 "$OLDER"
preinst 1 "$PEER+deb12" "$OLDER"
preinst 1 0.2.0+deb12 'coolbeans-node 0.2.0'
preinst 1 0.8.0+deb12 ''
MAIN_PID=0 preinst 0 0.8.0+deb12 "$OLDER"
preinst 0 "$PEER+deb12" "coolbeans-node $PEER (commit 1234567, feature level $LEVEL)"
preinst 0 "$PEER+deb12" ''

postinst no "$LEVEL" 1
postinst yes "$LEVEL" 0
postinst no '' 1
postinst yes $((LEVEL + 1)) 1
