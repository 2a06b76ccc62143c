# shellcheck shell=sh
# debian/rules inserts this into the maintainer scripts, because a preinst cannot read the package's files.

# These follow src/common/version/cb_version.h.
LOWEST_LEVEL=10
OLDEST_PEER=0.9.0

# running_pid SERVICE: fails unless it has a process.
running_pid()
{
    [ -d /run/systemd/system ] && systemctl show --value --property MainPID "$1.service" | grep -x '[1-9][0-9]*'
}

# running_level PID: prints the highest feature level of that process, or nothing if its program cannot be run. The
# package's version does not tell, because an upgrade does not always restart it. A daemon can choose what it
# executes, so that file must not run as root.
running_level()
{
    version=$(setpriv --reuid=65534 --regid=65534 --clear-groups --no-new-privs \
        /proc/self/fd/9 --version 2>/dev/null 9<"/proc/$1/exe") || return 0
    case $version in
    *'feature level '*) echo "${version##*feature level }" | sed 's/[^0-9].*//' ;;
    *) echo 1 ;;
    esac
}

explain_both_ways()
{
    echo "Either upgrade one host at a time to $OLDEST_PEER first, with a restart of each node; or stop the node and the proxy"
    echo 'on all hosts, upgrade them, and start them again. See /usr/share/doc/coolbeans/operations/upgrade.md.'
}

# refuse_old_release SERVICE INSTALLED_VERSION: exits if the service runs a release that this one cannot work with.
refuse_old_release()
{
    pid=$(running_pid "$1") || return 0
    level=$(running_level "$pid")
    if [ -n "$level" ]; then
        [ "$level" -lt "$LOWEST_LEVEL" ] || return 0
    else
        dpkg --compare-versions "$2" lt "$OLDEST_PEER" || return 0
    fi
    echo "$1: NOT upgraded, because it runs a release before $OLDEST_PEER. It keeps running." >&2
    explain_both_ways >&2
    exit 1
}
