#!/bin/bash
# The packages of an earlier release upgrade to this tree's. A job survives, and the links that the old programs print still work.
# A proxy that listened on all addresses by default keeps its clients on other hosts.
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
expect 'a put' "$(talk a 'put 0 0 600 4\r\nkeep\r\n')" '^INSERTED 1'
node=$(pid_of a node)
if dpkg --compare-versions "$(dpkg-deb -f "$WORK"/coolbeans-proxy_*.deb Version)" lt 0.10.0; then
    on a "sed -i '/^listen/d' /etc/coolbeans/proxy.conf"
else
    on a "sed -i 's/^listen.*/listen = ::/' /etc/coolbeans/proxy.conf"
fi
on a 'systemctl restart coolbeans-proxy'
make b without
machine_boot b
machines_connect a b
# This client holds the job while the proxy restarts.
on b 'exec 3<>/dev/tcp/a/11300; printf "reserve\r\n" >&3; read -r _ <&3; touch reserved
    until [ -e upgraded ]; do sleep 0.1; done; printf "release 1 0 0\r\nquit\r\n" >&3; cat <&3' >"$WORK/worker" &
worker=$!
on b 'until [ -e reserved ]; do sleep 0.1; done'
proxy=$(pid_of a proxy)
rm "$WORK"/a/srv/packages/*.deb
cp "$WORK"/new/*.deb "$WORK/a/srv/packages/"
on a "$(page 'One host' 3)" >"$WORK/said"
[ "$(pid_of a node)" != "$node" ] || fail 'the node was not restarted'
[ "$(pid_of a proxy)" != "$proxy" ] || fail 'the proxy was not restarted'
on b 'touch upgraded'
wait "$worker"
expect 'the client on another host' "$(cat "$WORK/worker")" '^RELEASED'
expect 'a new client there' "$(on b 'exec 3<>/dev/tcp/a/11300; printf "peek 1\r\nquit\r\n" >&3; cat <&3')" '^keep'
on a "sed -i '/^listen/d' /etc/coolbeans/proxy.conf; apt install --reinstall ./coolbeans-proxy_*.deb" >"$WORK/said"
refused b 'exec 3<>/dev/tcp/a/11300' refused
expect 'the job' "$(talk a 'peek 1\r\n')" '^keep'
for package in coolbeans coolbeans-node; do
    grep -q Canonical "$WORK/a/usr/share/doc/$package/raft.copyright" || fail "$package lacks libraft's copyright"
done
python3 "$ROOT/tests/lint/links.py" "$WORK/a/usr/share/doc/coolbeans"
say passed
