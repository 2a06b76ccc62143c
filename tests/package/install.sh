#!/bin/bash
# Builds the packages, installs them on machines of their own, and does there what docs/operations/install.md says: its commands are read from
# the page.
#
# usage: install.sh WORK_DIR [PACKAGES_DIR]    PACKAGES_DIR: packages that are built already
# runs: docs/operations/install.md#one-host:1,2,3 #beside-beanstalkd #from-one-host-to-three:1,2,3 #remove
PAGE=operations/install.md
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

# --- what the page says ---

one_machine()
{
    say 'one machine: a queue at once'
    on b "$(page 'One host' 1)" >"$WORK/said"
    expect 'a job' "$(talk b 'put 0 0 60 5\r\nhello\r\nreserve\r\n')" '^RESERVED 1 5'
    expect status "$(on b "$(page 'One host' 2)")" 'b leads'
}

in_place_of_beanstalkd()
{
    say 'beanstalkd is there: it is left alone, then replaced'
    echo 'BEANSTALKD_EXTRA="-z 100000"' >>"$WORK/a/etc/default/beanstalkd"
    expect install "$(on a "$(page 'One host' 1)")" 'coolbeans-proxy: it was not started'
    expect beanstalkd "$(talk a 'put 0 0 60 3\r\nold\r\ndelete 1\r\n')" '^DELETED'
    on a "$(page 'Beside beanstalkd' 1)" >"$WORK/said"
    expect proxy "$(talk a 'put 0 0 60 4\r\nkeep\r\nstats\r\n')" 'max-job-size: 100000'
}

upgrade()
{
    say 'upgrade: the node runs on'
    local node proxy said
    node=$(pid_of a node) proxy=$(pid_of a proxy)
    cp "$WORK"/new/*.deb "$WORK/a/srv/packages/"
    said=$(on a "$(page 'One host' 3 | head -n 1)")
    expect upgrade "$said" 'the node is still running'
    expect needrestart "$said" 'deferred|not (being )?restarted'
    [ "$(pid_of a node)" = "$node" ]
    [ "$(pid_of a proxy)" != "$proxy" ]
    on a "$(page 'One host' 3 | tail -n +2)" >"$WORK/said"
    [ "$(pid_of a node)" != "$node" ]
    expect 'the job' "$(talk a 'peek 1\r\n')" '^keep'
}

remove()
{
    say 'remove and purge: jobs go only when somebody says so'
    on a "$(page Remove 1)" >"$WORK/said"
    [ -e "$WORK/a/etc/coolbeans/node.conf" ]
    [ ! -e "$WORK/a/usr/bin/coolbeans-node" ]
    on a "$(page 'One host' 1)" >"$WORK/said"
    expect 'the job after remove' "$(talk a 'peek 1\r\n')" '^keep'
    expect purge "$(on a "$(page Remove 1 | sed 's/remove/purge/')")" 'the jobs stay'
    on a "$(page 'One host' 1)" >"$WORK/said"
    expect 'the job after purge' "$(talk a 'peek 1\r\n')" '^keep'
    on b 'echo coolbeans-node coolbeans-node/remove-jobs boolean true | debconf-set-selections'
    on b "$(page Remove 1 | sed 's/remove/purge/')" >"$WORK/said"
    [ -z "$(on b 'find / -xdev -path /srv -prune -o -path /var/log -prune -o -name "*coolbeans*" -print')" ]
}

# The first release had flags in these files, and no others.
flags_of_the_first_release()
{
    say 'node.env and proxy.env keep working'
    mkdir "$WORK/c/etc/coolbeans"
    echo 'NODE_OPTIONS="--name old --cluster old=127.0.0.1:11401"' >"$WORK/c/etc/coolbeans/node.env"
    echo 'PROXY_OPTIONS="--nodes 127.0.0.1:11401 -l 127.0.0.1 -p 11400"' >"$WORK/c/etc/coolbeans/proxy.env"
    on c "$(page 'One host' 1)" >"$WORK/said"
    on c 'systemctl reload coolbeans-node coolbeans-proxy'
    expect 'a job' "$(talk c 'put 0 0 60 5\r\nhello\r\n' 11400)" '^INSERTED'
    [ -d "$WORK/c/var/lib/coolbeans/node/state" ]
    [ -z "$(find "$WORK/c/etc/coolbeans" -name '*.conf')" ]
}

three_hosts()
{
    say 'from one machine to three'
    local host section='From one host to three'
    machines_connect a b c
    on c "$(page 'Remove' 1 | sed 's/remove/purge/'); rm -r /var/lib/coolbeans" >"$WORK/said"
    on a "$(page "$section" 1)" >"$WORK/said"
    for host in b c; do
        cp "$WORK/a/srv/packages/prod/$host.bundle" "$WORK/$host/srv/packages/"
        on "$host" "$(page "$section" 2 | sed "s/\<b\>/$host/g")" >"$WORK/said"
    done
    on a 'until coolbeans status --survives 1; do sleep 0.2; done' >"$WORK/said"
    expect 'the job on c' "$(talk c 'peek 1\r\n')" '^keep'
    on a "$(page "$section" 3)" >"$WORK/said"
    on a 'systemctl stop coolbeans-node; rm -r /var/lib/coolbeans/node; systemctl start coolbeans-node' >"$WORK/said"
    on b 'coolbeans member replace a a=a:11301' >"$WORK/said"
    on a "$(page 'Remove' 1 | sed 's/remove/purge/')" >"$WORK/said"
    [ ! -e "$WORK/a/etc/coolbeans" ] # no key is left
    expect 'b without a' "$(talk b 'peek 1\r\nput 0 0 60 3\r\nnew\r\n')" '^INSERTED'
}

prepare "${@:2}"
make a
make b without
machine_boot a
machine_boot b
one_machine
in_place_of_beanstalkd
upgrade
remove
make c without
machine_boot c
flags_of_the_first_release
three_hosts
check_all_run
say passed # operate.sh and disaster.sh follow the other sections
