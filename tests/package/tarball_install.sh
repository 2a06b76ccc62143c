#!/bin/bash
# Installs the tarball on a Debian with systemd and none of the libraries, with the commands of the manual.
#
# usage: tarball_install.sh WORK_DIR [PACKAGES_DIR]
# runs: docs/operations/other-installations.md#the-tarball #services-from-the-tarball:1,2
PAGE=operations/other-installations.md
# shellcheck source=tests/package/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
# shellcheck source=tests/package/tarball_lib.sh
. "$ROOT/tests/package/tarball_lib.sh"

SECTION='Services from the tarball'

# copy_to DIR: another copy of the unpacked tarball on the host.
copy_to()
{
    on a "mkdir -p '$1'; cp -a /opt/coolbeans/. '$1'"
}

unusable_places()
{
    say 'an unusable place, or the unit of another installation, changes nothing'
    on a 'coolbeans cluster new other n1=a' >"$WORK/said"
    copy_to /var/tmp/cb
    refused a '/var/tmp/cb/bin/coolbeans install other/n1.bundle' 'hide home and temporary directories'
    copy_to '/srv/c b'
    refused a '"/srv/c b/bin/coolbeans" install other/n1.bundle' 'has a space'
    copy_to /srv/private/cb
    refused a 'chmod 700 /srv/private; /srv/private/cb/bin/coolbeans install other/n1.bundle' 'cannot enter it'
    for dir in /usr/lib /etc; do
        printf '[Service]\nExecStart=/bin/true\n' >"$WORK/a$dir/systemd/system/coolbeans-node.service"
        refused a 'coolbeans install other/n1.bundle' 'belongs to another installation'
        rm "$WORK/a$dir/systemd/system/coolbeans-node.service"
    done
    on a 'systemctl daemon-reload'
    refused a 'id coolbeans' 'no such user'
    [ ! -e "$WORK/a/etc/coolbeans" ]
}

install_twice()
{
    say 'the services run from /opt/coolbeans'
    on a "$(page "$SECTION" 1)" >"$WORK/said"
    expect 'a put' "$(talk a 'put 0 0 60 5\r\nhello\r\n')" '^INSERTED 1'
    local pid
    pid=$(pid_of a node)
    expect 'the node' "$(on a "stat -c %U /proc/$pid; readlink /proc/$pid/exe" | xargs)" '^coolbeans /opt/coolbeans/bin/'
    expect 'the same bundle' "$(on a 'coolbeans install prod/n1.bundle')" 'nothing was changed'
    on a "$(page 'The tarball' 1)" >"$WORK/said" # an upgrade in place
    [ "$(pid_of a node)" = "$pid" ] || fail 'the node was restarted'
}

another_place()
{
    say 'they move to another directory, but not with a refused bundle'
    copy_to /srv/next
    refused a '/srv/next/bin/coolbeans install other/n1.bundle' 'another CA'
    expect 'the unit' "$(on a 'systemctl cat coolbeans-node')" '^ExecStart=/opt/coolbeans/bin/'
    expect 'the new place' "$(on a '/srv/next/bin/coolbeans install prod/n1.bundle')" 'uses it after a restart'
    on a 'systemctl restart coolbeans-node coolbeans-proxy'
    expect 'the proxy' "$(on a "readlink /proc/$(pid_of a proxy)/exe")" '^/srv/next/bin/'
    expect 'the job' "$(talk a 'peek 1\r\n')" '^hello'
}

remove()
{
    on a "$(page "$SECTION" 2)" >"$WORK/said"
    refused a 'systemctl cat coolbeans-node' 'No files found'
    [ -d "$WORK/a/var/lib/coolbeans/node/state" ]
}

[ $# = 2 ] || "$ROOT/scripts/package" --tarball
use_image sudo
machine_make a
mkdir -p "$WORK/a/srv/packages"
cp "$(tarball_in "${2-$ROOT/build/packages}" "$(dpkg --print-architecture)")"{,.sha256} "$WORK/a/srv/packages/"
machine_boot a
machines_connect a
on a "$(page 'The tarball' 1)" >"$WORK/said"
unusable_places
install_twice
another_place
remove
check_all_run
say passed
