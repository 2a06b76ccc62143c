#!/bin/bash
# Three hosts that run the last release from /usr/local with --insecure go over to the packages and to TLS by the commands of
# docs/operations/tls.md, while client libraries work. The clients of one host finish before its programs are exchanged; the
# others work on.
#
# usage: going_over.sh WORK_DIR [PACKAGES_DIR]    PACKAGES_DIR: packages that are built already
# runs: docs/operations/tls.md#from---insecure-to-tls-without-downtime:1,2,3,4
PAGE=operations/tls.md
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
. "$ROOT/tests/package/workers.sh"

declare -A NODE=([a]=n1 [b]=n2 [c]=n3)
NODES=a:11301,b:11301,c:11301
OLD_COMMIT=$(awk '/^[0-9]/ { commit = $2 } END { print commit }' "$ROOT/tests/releases.txt")

# Of deploy/systemd, as its build filled it in.
old_file()
{
    git -C "$ROOT" show "$OLD_COMMIT:deploy/systemd/$1" | sed -e "/@CB_HARDENING@/{r $WORK/hardening" -e 'd}' \
        -e 's|@CB_CONFIG_DIR@|/etc/coolbeans|; s|@CB_STATE_DIR@|/var/lib/coolbeans|' \
        -e 's|@CB_BIN_DIR@|/usr/local/bin|; s|@CB_DOC_DIR@|/usr/local/share/doc/coolbeans|; s|@CB_INSTALLATION@|source|'
}

install_last_release()
{
    local prefix=$WORK/$1/usr/local etc=$WORK/$1/etc/coolbeans daemon
    mkdir -p "$prefix"/lib/{systemd/system,sysusers.d} "$etc"
    cp "$OLD"/* "$prefix/bin/"
    copy_old_libraries "$OLD/coolbeans-node" "$prefix/lib/"
    old_file coolbeans.sysusers.in >"$prefix/lib/sysusers.d/coolbeans.conf"
    for daemon in node proxy; do
        old_file "coolbeans-$daemon.service.in" >"$prefix/lib/systemd/system/coolbeans-$daemon.service"
    done
    echo "NODE_OPTIONS=\"--name ${NODE[$1]} --cluster n1=a:11301,n2=b:11301,n3=c:11301 --listen ${ADDRESS[$1]}:11301 --insecure\"" >"$etc/node.env"
    echo "PROXY_OPTIONS=\"--nodes $NODES -l 127.0.0.1 -p 11300\"" >"$etc/proxy.env"
    on "$1" 'ldconfig; systemd-sysusers; systemctl daemon-reload; systemctl enable --now coolbeans-node coolbeans-proxy' >"$WORK/said"
}

# follow MACHINE NUMBER: that block of the page, with this machine's node in place of n1.
follow()
{
    on "$1" "$(page 'From `--insecure` to TLS, without downtime' "$2" | sed "s/\<n1\>/${NODE[$1]}/")" >"$WORK/said"
    check_workers
}

exchange()
{
    local daemon
    say "$1 gets the packages"
    stop_workers "$1"
    follow "$1" 1
    [ "$1" != a ] || on a 'coolbeans cluster new prod n1=a n2=b n3=c' >"$WORK/said"
    cp "$WORK/a/srv/packages/prod/${NODE[$1]}.bundle" "$WORK/$1/srv/packages/"
    follow "$1" 2
    for daemon in node proxy; do
        expect 'what runs' "$(on "$1" "readlink /proc/$(pid_of "$1" $daemon)/exe")" "^/usr/bin/coolbeans-$daemon$"
        on "$1" "test -e /etc/systemd/system/multi-user.target.wants/coolbeans-$daemon.service"
    done
    start_workers "$1"
}

OLD=$("$ROOT/tests/run" -m cbtest.releases --bin "$KEPT/../bin")
old_file hardening.conf >"$WORK/hardening"
prepare "${@:2}"
for host in a b c; do
    make "$host" without
    machine_boot "$host"
done
machines_connect a b c
for host in a b c; do
    install_last_release "$host"
done
for step in start_workers exchange; do
    for host in a b c; do
        "$step" "$host"
    done
done
say 'TLS is preferred, then required'
for block in 3 4; do
    for host in a b c; do
        follow "$host" "$block"
    done
done
on a 'until coolbeans status --survives 1; do sleep 0.2; done' >"$WORK/said"
! on a "COOLBEANS_IDENTITY=none coolbeans member list --nodes $NODES" >"$WORK/said" || fail 'a node answers without TLS'
for host in a b c; do
    stop_workers "$host"
done
count_jobs
check_all_run
