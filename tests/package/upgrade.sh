#!/bin/bash
# The packages of an earlier release upgrade to this tree's. A job survives, and the links that the old programs print still work.
#
# usage: upgrade.sh WORK_DIR OLD_PACKAGES_DIR [NEW_PACKAGES_DIR]
PAGE=operations/install.md
# shellcheck source=tests/package/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

build "${@:3}"
build_newer
rm "$WORK"/*.deb
cp "$2"/*.deb "$WORK/"
mapfile -t depends < <(dependencies "$WORK"/{.,new}/*.deb)
use_image needrestart debconf beanstalkd "${depends[@]}"
make a without
machine_boot a
on a "$(page 'One host' 1)" >"$WORK/said"
expect 'a put' "$(talk a 'put 0 0 60 4\r\nkeep\r\n')" '^INSERTED 1'
node=$(pid_of a node)
rm "$WORK"/a/srv/packages/*.deb
cp "$WORK"/new/*.deb "$WORK/a/srv/packages/"
on a "$(page 'One host' 3)" >"$WORK/said"
[ "$(pid_of a node)" != "$node" ] || fail 'the node was not restarted'
expect 'the job' "$(talk a 'peek 1\r\n')" '^keep'
for package in coolbeans coolbeans-node; do
    grep -q Canonical "$WORK/a/usr/share/doc/$package/raft.copyright" || fail "$package lacks libraft's copyright"
done
python3 "$ROOT/tests/lint/links.py" "$WORK/a/usr/share/doc/coolbeans"
say passed
