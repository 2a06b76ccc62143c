#!/bin/bash
# The proxy's package writes the old default address only into a configuration that relied on it, and only at an upgrade
# from a release that had that default. The maintainer scripts run on a folder; upgrade.sh runs them with dpkg and systemd.
set -euo pipefail
DEBIAN=$(realpath "$(dirname "${BASH_SOURCE[0]}")/../../deploy/debian")
WORK=$(mktemp -d)
trap 'rm -r "$WORK"' EXIT
TOP=$WORK/root
CONF=$TOP/etc/coolbeans/proxy.conf
UNITS=$TOP/etc/systemd/system
HELPERS=$TOP/usr/share/coolbeans-proxy

mkdir "$WORK/bin"
cat >"$WORK/bin/systemctl" <<'END'
#!/bin/sh
case $* in
*MainPID*) echo 7 ;;
*TriggeredBy*) echo "${SOCKET-}" ;;
'is-active --quiet started.socket') ;;
*) exit 3 ;;
esac
END
printf '#!/bin/sh\n' | tee "$WORK/bin/deb-systemd-invoke" >"$WORK/bin/deb-systemd-helper"
printf '#!/bin/sh\nexit 1\n' >"$WORK/bin/setpriv" # the process 7 is not this test's
chmod 755 "$WORK"/bin/*
PATH=$WORK/bin:$PATH

# script NAME ARGUMENT...
script()
{
    sh -c "$(sed "/^#RUNNING#/r $DEBIAN/shared/running.sh" "$DEBIAN/coolbeans-proxy.$1" |
        sed -E "s#([ =])/(etc|run|var|usr/share)/#\1$TOP/\2/#g; s#\"\\\$HELPERS/keep-all-addresses\"#& $TOP#")" "$@"
}

# host CONF [FLAGS]: an installation of an old release. CONF has printf's escapes.
host()
{
    rm -rf "$TOP"
    mkdir -p "$TOP"/{etc/coolbeans,var/lib,run/systemd/system} "$HELPERS" "$UNITS"/{sockets.target.wants,coolbeans-proxy.service.d}
    printf '%b' "$1" >"$CONF"
    [ -z "${2-}" ] || echo "PROXY_OPTIONS=$2" >"$TOP/etc/coolbeans/proxy.env"
}

# unpack ARGUMENT...: of preinst.
unpack()
{
    script preinst "$@"
    cp "$DEBIAN"/helpers/* "$HELPERS"
}

# adds COUNT WHAT: configures the package. The file then has so many lines with the old address.
adds()
{
    local found
    script postinst configure >"$WORK/printed" 2>&1 || { cat "$WORK/printed" && exit 1; }
    found=$(grep -cx 'listen = ::' "$CONF" || true)
    [ "$found" = "$1" ] || { echo "$2: $found lines instead of $1" && cat "$CONF" "$WORK/printed" && exit 1; }
}

upgrade_adds()
{
    unpack upgrade 0.9.0+deb12
    adds "$@"
}

# The service runs with a drop-in's own command line.
override()
{
    host 'nodes = a:1\n'
    printf '[Service]\nExecStart=\nExecStart=/usr/bin/coolbeans-proxy %s\n' "$*" >"$UNITS/coolbeans-proxy.service.d/own.conf"
    mkdir -p "$TOP/proc/7"
    printf '%s\0' /usr/bin/coolbeans-proxy "$@" >"$TOP/proc/7/cmdline"
}

host '# listen = 127.0.0.1\nnodes = listen:1 # namespace = a'
chmod 640 "$CONF"
upgrade_adds 1 'no address, and no newline at the end'
grep -qF "$CONF" "$WORK/printed"
[ "$(stat -c %a "$CONF")" = 640 ]
touch "$TOP/var/lib/coolbeans-proxy.old-default"
adds 1 'interrupted after the change'
sed -i '/^listen/d' "$CONF"
adds 0 'configured again after the line was removed'
upgrade_adds 0 'from a package with the new default and an old version number'

host 'nodes = a:1\n'
unpack upgrade 0.9.0+deb12
upgrade_adds 1 'unpacked twice'
host 'nodes = a:1\n'
unpack install 0.9.0+deb12
adds 1 'installed after the removal of an old release'
host 'nodes = a:1\n'
unpack install 0.10.0+deb12
adds 0 'installed after the removal of a new release'
host 'nodes = a:1\n'
unpack install
adds 0 'a first installation'

for line in 'listen=127.0.0.1' '\xef\xbb\xbflisten = a' 'port = 1\r\tlisten-tls\xc2\xa0= a' 'namespace = a=b:1'; do
    host "$line\n"
    upgrade_adds 0 "$line"
done
for flags in '-l 127.0.0.1' '"--nodes a:1 -Vl127.0.0.1"' --listen=a '--listen-tls a' '--namespace a=b:1'; do
    host 'nodes = a:1\n' "$flags"
    upgrade_adds 0 "$flags"
done
host '' '--nodes a:1 --log-level info -p 11400'
rm "$CONF"
upgrade_adds 1 'only flags'
host 'nodes = a:1\n' "--config $TOP/link.conf"
echo 'nodes = a:1' >"$TOP/own.conf"
ln -s own.conf "$TOP/link.conf"
CONF=$TOP/own.conf upgrade_adds 1 'another file, behind a link'

host 'nodes = a:1\n'
touch "$UNITS/sockets.target.wants/coolbeans-proxy.socket"
upgrade_adds 0 'an enabled socket unit'
host 'nodes = a:1\n'
SOCKET=started.socket upgrade_adds 0 'a started socket unit'
host 'nodes = a:1\n'
SOCKET=unused.socket upgrade_adds 1 'an unused socket unit'

override --listen-tls a
upgrade_adds 0 'an address in a drop-in'
override -p 11400
upgrade_adds 1 'a drop-in without an address'
override -p 11400
rm -r "$TOP/proc"
upgrade_adds 0 'a drop-in of a stopped service'
grep -qF 'listen = ::' "$WORK/printed"
