#!/bin/bash
# Builds the packages from the objects of a finished build, and installs them on one machine with systemd. A job survives
# repeated installations of packages and bundle, and no mistake on the way stops a working service.
#
# usage: quick.sh WORK_DIR BUILD_DIR
# runs: docs/operations/dashboard.md#start-the-service
# shellcheck source=tests/package/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

pids()
{
    pid_of a node
    pid_of a proxy
}

has_job()
{
    expect "the job $1" "$(talk a 'peek 1\r\n')" '^hello'
}

beside_beanstalkd()
{
    say 'beanstalkd keeps its port'
    echo 'BEANSTALKD_EXTRA=-z 100000' >>"$WORK/a/etc/default/beanstalkd"
    expect 'the packages' "$(on a 'apt install ./coolbeans*.deb')" 'coolbeans-proxy: it was not started'
    on a 'coolbeans cluster new prod n1=a; coolbeans cluster new three n1=b n2=a n3=c' >"$WORK/said"
    refused a 'coolbeans install three/n1.bundle' 'is for the host b, but this is a'
    on a 'coolbeans install --no-start prod/n1.bundle' >"$WORK/said" # as if it was interrupted
    expect 'the bundle' "$(on a 'coolbeans install prod/n1.bundle')" 'coolbeans-proxy was not started'
    refused a 'systemctl is-enabled coolbeans-proxy' disabled
    on a 'systemctl disable --now beanstalkd.socket beanstalkd; systemctl enable --now coolbeans-proxy' >"$WORK/said"
    expect 'a put' "$(talk a 'put 0 0 60 5\r\nhello\r\nstats\r\n' | xargs)" '^INSERTED 1 .*max-job-size: 100000'
}

again()
{
    say 'a second installation changes nothing'
    local before
    before=$(pids)
    expect 'the same bundle' "$(on a 'coolbeans install prod/n1.bundle')" 'nothing was changed'
    expect --fresh "$(on a 'coolbeans install --fresh --yes prod/n1.bundle')" 'fresh is ignored'
    refused a 'coolbeans install --fresh three/n2.bundle' 'holds 1 job\.'
    echo 'max-job-size = 1m' >>"$WORK/a/etc/coolbeans/proxy.conf"
    refused a 'coolbeans install --fresh --yes three/n2.bundle' 'proxy.conf:[0-9]+: max-job-size is set in line'
    expect 'an invalid proxy.conf' "$(on a 'apt install --reinstall ./coolbeans*.deb')" 'NOT restarted'
    [ "$(pids)" = "$before" ] || fail 'a service was restarted'
    sed -i '$d' "$WORK/a/etc/coolbeans/proxy.conf"
    on a 'apt install --reinstall ./coolbeans*.deb' >"$WORK/said"
    [ "$(pids)" != "$before" ] || fail 'the proxy was not restarted'
    has_job 'after a second installation'
}

# request METHOD PATH HEADER [BODY]: prints the dashboard's response.
request()
{
    local body=${4-}
    talk a "$1 /queue/$2 HTTP/1.0\r\n$3\r\nContent-Length: ${#body}\r\n\r\n$body" 11305
}

dashboard()
{
    say 'the dashboard runs as a service'
    local cookie
    on a "echo 'alice:$(openssl passwd -6 secret)' >users
        coolbeans cluster bundle --dir prod operator dashboard; mv prod/dashboard.bundle ." >"$WORK/said"
    on a "$(PAGE=operations/dashboard.md page 'Start the service' 1)" >"$WORK/said"
    cookie=$(request POST login 'X-Coolbeans-Page: 1' '{"user":"alice","password":"secret"}' | grep -o 'Cookie: [^;]*')
    expect 'the list of jobs' "$(request GET 'jobs?tube=default' "$cookie")" '"body":"hello"'
}

own_disk()
{
    say 'the jobs move to another directory'
    echo 'data-dir = /mnt/ssd/node' >>"$WORK/a/etc/coolbeans/node.conf"
    on a 'install -d -o coolbeans -g coolbeans /var/lib/coolbeans/node/history'
    refused a 'coolbeans install prod/n1.bundle' 'move it first'
    on a "$(sed -n 's/.*move it first: //p' "$WORK/said")"
    on a 'test -d /mnt/ssd/node/history'
    on a 'coolbeans cluster renew --dir prod; coolbeans install prod/n1.bundle' >"$WORK/said"
    refused a 'systemctl is-active coolbeans-node' inactive
    on a 'systemctl start coolbeans-node' >"$WORK/said"
    has_job 'in /mnt/ssd/node'
}

"$ROOT/scripts/package" --from "$2"
prepare "$2/packages"
make a
machine_boot a
machines_connect a
beside_beanstalkd
python3 "$ROOT/tests/lint/links.py" "$WORK/a/usr/share/doc/coolbeans"
again
dashboard
own_disk
check_all_run
say passed
