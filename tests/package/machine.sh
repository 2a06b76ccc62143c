# A Debian with its own systemd, packages and network, in namespaces: sourced by lib.sh.
# shellcheck shell=bash
#
# Each machine is a folder of $WORK and the pid of its systemd, ${PID[name]}; nothing outside of that folder is touched but
# control groups of its own.
declare -A PID=()
declare -A ADDRESS=([a]=10.99.0.1 [b]=10.99.0.2 [c]=10.99.0.3 [d]=10.99.0.4 [web]=10.99.0.5)

# The control groups of this process, in each hierarchy that systemd manages. A machine needs its own below every one of them, or its
# services would share a group with those of the same name elsewhere.
own_cgroups()
{
    local controllers path top
    while IFS=: read -r _ controllers path; do
        top=/sys/fs/cgroup/${controllers#name=}
        [ -n "$controllers" ] || [ ! -d "${top}unified" ] || top+=unified
        [ "$controllers" = cpuset ] || [ ! -e "$top$path/cgroup.procs" ] || echo "$top$path"
    done </proc/self/cgroup
}
mapfile -t CGROUPS < <(own_cgroups)

# dependencies DEB...: the names of the packages that these need, one on each line.
dependencies()
{
    local package
    for package; do dpkg-deb -f "$package" Depends; done | tr ',' '\n' | sed 's/ *[(|].*//; s/ //g' | sort -u
}

# machine_image FILE PACKAGES...: a Debian of this release that has these, made once.
machine_image()
{
    local file=$1 codename
    shift
    codename=$(. /etc/os-release && echo "$VERSION_CODENAME")
    [ -s "$file" ] || mmdebstrap --quiet --aptopt='Acquire::Retries "3"' --format=tar --variant=minbase --include="$(IFS=, && echo "$*")" "$codename" "$file.new"
    [ -s "$file" ] || mv "$file.new" "$file"
}

# The first process of a machine, in new namespaces: mounts what systemd wants, and becomes it.
machine_init()
{
    set -e
    mount --make-rprivate /
    mount --bind "$1" "$1"
    cd "$1"
    mount -t proc proc proc
    # Many of these settings are the host's, whatever the namespace.
    mount --bind proc/sys proc/sys
    mount -o remount,bind,ro proc/sys
    [ ! -w proc/sys/kernel/pid_max ]
    mount -t sysfs -o ro sysfs sys
    if [ -d /sys/fs/cgroup/systemd ]; then
        mount -t tmpfs tmpfs sys/fs/cgroup
        mkdir sys/fs/cgroup/systemd
        mount -t cgroup -o none,name=systemd cgroup sys/fs/cgroup/systemd
    else
        mount -t cgroup2 cgroup sys/fs/cgroup
    fi
    mount -t tmpfs -o mode=755 tmpfs run
    mount -t tmpfs -o mode=755 tmpfs dev
    for device in null zero full random urandom tty; do
        touch "dev/$device"
        mount --bind "/dev/$device" "dev/$device"
    done
    mkdir dev/pts dev/shm run/old
    mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts
    ln -s pts/ptmx dev/ptmx
    ln -s /proc/self/fd dev/fd
    ip link set lo up
    pivot_root . run/old
    umount -l /run/old
    exec env -i container=lxc PATH=/usr/sbin:/usr/bin:/sbin:/bin /lib/systemd/systemd
}

# machine_boot NAME: of the folder $WORK/NAME.
machine_boot()
{
    local name=$1 group starter
    (
        for group in "${CGROUPS[@]}"; do
            mkdir -p "$group/coolbeans-package-$$-$name"
            echo "$BASHPID" >"$group/coolbeans-package-$$-$name/cgroup.procs"
        done
        exec unshare --mount --pid --net --uts --ipc --cgroup --fork --kill-child \
            bash -c "$(declare -f machine_init); machine_init \"\$1\"" _ "$WORK/$name"
    ) >"$WORK/$name.log" 2>&1 </dev/null &
    starter=$!
    STARTERS+=("$starter")
    until PID[$name]=$(pgrep -P "$starter") && [ "$(cat "/proc/${PID[$name]}/comm")" = systemd ]; do
        kill -0 "$starter" 2>/dev/null || { cat "$WORK/$name.log" && return 1; }
        sleep 0.1
    done
    on "$name" 'until systemctl is-system-running 2>/dev/null | grep -qE "running|degraded"; do sleep 0.2; done'
}

# machine_make NAME: a new one from the image.
machine_make()
{
    local name
    mkdir -p "$WORK/$1"
    tar -C "$WORK/$1" -xf "$IMAGE"
    echo "$1" >"$WORK/$1/etc/hostname"
    echo '127.0.0.1 localhost' >"$WORK/$1/etc/hosts"
    for name in "${!ADDRESS[@]}"; do
        echo "${ADDRESS[$name]} $name" >>"$WORK/$1/etc/hosts"
    done
}

# machines_connect FIRST OTHERS...: by a bridge in the network of the first.
machines_connect()
{
    local name
    nsenter -t "${PID[$1]}" -n ip link add eth0 address 02:00:00:00:00:01 type bridge
    for name in "${@:2}"; do
        nsenter -t "${PID[$1]}" -n ip link add "to-$name" master eth0 up type veth peer name eth0 netns "${PID[$name]}"
    done
    for name in "$@"; do
        nsenter -t "${PID[$name]}" -n ip address add "${ADDRESS[$name]}/24" dev eth0
        nsenter -t "${PID[$name]}" -n ip link set eth0 up
    done
}

# machine_lose NAME: its cable goes first, so that the others are told nothing.
machine_lose()
{
    nsenter -t "${PID[$1]}" -n ip link set eth0 down
    kill -9 "${PID[$1]}"
    unset "PID[$1]"
}

# machine_reconnect FIRST NAME: a machine that was made again after its loss.
machine_reconnect()
{
    nsenter -t "${PID[$1]}" -n ip link delete "to-$2" 2>/dev/null || true
    nsenter -t "${PID[$1]}" -n ip link add "to-$2" master eth0 up type veth peer name eth0 netns "${PID[$2]}"
    nsenter -t "${PID[$2]}" -n ip address add "${ADDRESS[$2]}/24" dev eth0
    nsenter -t "${PID[$2]}" -n ip link set eth0 up
    nsenter -t "${PID[$1]}" -n ip neighbour flush all
}

# on NAME COMMAND: as its root, in a shell without a terminal.
on()
{
    timeout 180 nsenter --target "${PID[$1]}" --all env -i PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin HOME=/root TERM=dumb \
        DEBIAN_FRONTEND=noninteractive bash -ec "cd /srv/packages; $2" </dev/null 2>&1
}

# machines_tell: the last lines of the daemons on each.
machines_tell()
{
    local name
    for name in "${!PID[@]}"; do
        on "$name" 'journalctl --lines=25 --unit="coolbeans-*"' || true
    done
}

# machines_end: all of them, and what is left of their control groups.
machines_end()
{
    local pid
    for pid in "${STARTERS[@]}"; do
        kill -9 "$pid" 2>/dev/null || true
        wait "$pid" 2>/dev/null || true
    done
    sleep 0.5 # the kernel ends their processes after the first one
    find "${CGROUPS[@]}" -mindepth 1 -depth -path "*/coolbeans-package-$$-*" -type d -exec rmdir {} + 2>/dev/null || true
}
STARTERS=()
