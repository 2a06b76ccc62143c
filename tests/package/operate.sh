#!/bin/bash
# Operates a cluster with the commands of the manual, on machines with their own systemd: three hosts with mutual TLS
# are set up, upgraded, and one is lost and replaced. Meanwhile client libraries work on each host. None may see an error or
# connect again, and no job may be lost or done twice.
#
# usage: operate.sh WORK_DIR [PACKAGES_DIR]    PACKAGES_DIR: packages that are built already
# runs: docs/operations/install.md#three-hosts:1,2,3 #a-host-with-only-a-proxy:1,2 #jobs-on-their-own-disk
# runs: docs/operations/routine.md#configure #restart-a-proxy
# runs: docs/operations/members.md#replace-a-host:1,2,3,4
# runs: docs/operations/monitoring.md#prometheus
# runs: docs/operations/tls.md#renew-certificates:1,2 #tls-for-clients #changing-the-ca:1,2,3,4
PAGE=operations/routine.md
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
. "$ROOT/tests/package/workers.sh"

declare -A NODE=([a]=n1 [b]=n2 [c]=n3 [d]=n4)

# follow MACHINE SECTION NUMBER: that block of the page, with this machine's node in place of n1.
follow()
{
    on "$1" "$(page "$2" "$3" | sed "s/\<n1\>/${NODE[$1]-n1}/")" >"$WORK/said"
}

# The CA lies on the machine web.
copy_bundle()
{
    cp "$WORK/web/srv/packages/prod/${NODE[$1]-$1}.bundle" "$WORK/$1/srv/packages/"
}

wait_whole()
{
    on a 'until coolbeans status --survives 1; do sleep 0.2; done' >"$WORK/said"
}

# --- what the page says ---

set_up()
{
    local PAGE=operations/install.md
    say 'three hosts, and one with only a proxy'
    on web 'apt install ./coolbeans_*.deb' >"$WORK/said"
    follow web 'Three hosts' 1
    on a 'mkdir -p /srv/disk /var/lib/coolbeans/node; mount --bind /srv/disk /var/lib/coolbeans/node'
    for host in a b c; do
        copy_bundle "$host"
        follow "$host" 'Three hosts' 2
    done
    follow web 'A host with only a proxy' 1
    copy_bundle web
    follow web 'A host with only a proxy' 2
    wait_whole
    follow a 'Three hosts' 3
    follow b 'Jobs on their own disk' 1
    on b 'coolbeans-node --check-config; coolbeans-proxy --check-config' >"$WORK/said"
    wait_whole
    ! on web 'COOLBEANS_IDENTITY=none coolbeans status --nodes a:11301' >"$WORK/said" || fail 'a node answers without TLS'
}

sandbox()
{
    local daemon
    for daemon in node proxy; do
        say "$(on a "systemd-analyze security --threshold=15 coolbeans-$daemon >/tmp/rating; grep -o 'exposure level.*[0-9]' /tmp/rating")"
        expect "the $daemon's sandbox" "$(on a "xargs </proc/$(pid_of a $daemon)/status")" 'CapBnd: 0+ .*NoNewPrivs: 1 Seccomp: 2'
    done
    on a "cd /proc/$(pid_of a proxy)/root; cd etc/coolbeans/tls; test -e proxy/identity.pem; test ! -e node/identity.pem"
}

configure()
{
    say 'a reload, and one of a faulty file'
    follow a Configure 1
    on a 'until journalctl -u coolbeans-node | grep "config.reloaded.*max-bytes"; do sleep 0.2; done' >"$WORK/said"
    echo 'max-byte = 1' >>"$WORK/a/etc/coolbeans/node.conf"
    ! on a 'systemctl reload coolbeans-node' >"$WORK/said" || fail 'the reload has not failed'
    sed -i '/^max-byte/d' "$WORK/a/etc/coolbeans/node.conf"
    on a 'systemctl reload coolbeans-node'
    follow a 'Restart a proxy' 1
}

upgrade()
{
    say 'an upgrade of every node and proxy'
    local node proxy
    on a 'coolbeans upgrade-plan' >"$WORK/said"
    for host in a b c; do
        node=$(pid_of "$host" node) proxy=$(pid_of "$host" proxy)
        cp "$WORK"/new/*.deb "$WORK/$host/srv/packages/"
        PAGE=operations/upgrade.md follow "$host" 'Upgrade the hosts' 2
        [ "$(pid_of "$host" node)" != "$node" ] && [ "$(pid_of "$host" proxy)" != "$proxy" ] || fail "an old daemon runs on $host"
        check_workers
    done
    wait_whole
    follow b Maintenance 2
    check_workers
    follow b Maintenance 3
    wait_whole
}

# Clients would be lost with their host, so those of c finish first.
replace()
{
    local PAGE=operations/members.md
    say 'the host that leads is lost, and replaced'
    stop_workers c
    on a 'coolbeans transfer-leader n3' >"$WORK/said"
    machine_lose c
    check_workers
    cp "$WORK"/new/*.deb "$WORK/d/srv/packages/"
    follow web 'Replace a host' 1
    copy_bundle d
    follow d 'Replace a host' 2
    start_workers d
    for host in a b d web; do
        follow "$host" 'Replace a host' 3
    done
    follow web 'Replace a host' 4
    for host in a b d; do
        cp "$WORK/web/srv/packages/prod/revoked.crl" "$WORK/$host/srv/packages/"
        on "$host" 'coolbeans install revoked.crl' >"$WORK/said"
    done
    wait_whole
}

certificates()
{
    say 'new certificates, and TLS for clients'
    local PAGE=operations/tls.md before pem=$WORK/a/srv/packages/queue.pem
    follow web 'Renew certificates' 1
    for host in a b d; do
        before=$(pid_of "$host" node && pid_of "$host" proxy)
        copy_bundle "$host"
        follow "$host" 'Renew certificates' 2
        [ "$(pid_of "$host" node && pid_of "$host" proxy)" = "$before" ]
    done
    openssl req -x509 -newkey ed25519 -noenc -days 365 -subj /CN=a -keyout "$pem" -out "$pem" 2>"$WORK/said"
    follow a 'TLS for clients' 1
    expect 'over TLS' "$(printf 'use safe\r\nquit\r\n' | timeout 20 nsenter -t "${PID[web]}" -n \
        openssl s_client -quiet -verify_return_error -CAfile "$pem" "${ADDRESS[a]}:11306" 2>&1)" '^USING safe'
}

metrics()
{
    local PAGE=operations/monitoring.md port
    say 'metrics for another host'
    follow a Prometheus 1
    for port in 11303 11304; do
        expect "a:$port" "$(on web "exec 3<>/dev/tcp/a/$port; printf 'GET /metrics HTTP/1.0\r\n\r\n' >&3; cat <&3")" '^coolbeans_'
    done
}

change_ca()
{
    local PAGE=operations/tls.md block
    say 'the CA directory is lost'
    on web "rm -r prod; $(page 'Changing the CA' 1 | sed 's/n3=c/n4=d/'); mv next prod" >"$WORK/said"
    for block in 2 3 4; do
        for host in a b d; do
            cp "$WORK/web/srv/packages/prod/ca.crt" "$WORK/$host/srv/packages/"
            copy_bundle "$host"
            follow "$host" 'Changing the CA' "$block"
            on "$host" 'until coolbeans status --survives 1; do sleep 0.2; done' >"$WORK/said"
        done
    done
}

# A busy test machine may earn a warning, for a slow disk, but no error.
look()
{
    on a 'coolbeans doctor || [ $? = 1 ]'
    follow a 'Check health' 3
}

prepare "${@:2}"
for host in a b c d web; do
    make "$host" without
    machine_boot "$host"
done
machines_connect a b c d web
set_up
for host in a b c; do
    start_workers "$host"
done
for step in sandbox configure upgrade replace certificates metrics look change_ca; do
    "$step"
    check_workers
done
for host in a b d; do
    stop_workers "$host"
done
count_jobs
check_all_run
