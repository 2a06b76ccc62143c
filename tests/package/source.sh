#!/bin/bash
# Copies the checked-out commit into a fresh Debian root, and runs scripts/run --check and scripts/test there as a sudo user.
# They must leave apt's sources unchanged. It takes about 30 minutes of CPU time.
#
# usage: source.sh WORK_DIR [--debian-12 | --as-ubuntu]
#
# The default is a shallow clone on Debian 13, made as Git for Windows makes it.
# --debian-12 uses a source archive on Debian 12, without the backports.
# --as-ubuntu makes the root look like Ubuntu 24.04, without a libraft package. scripts/setup must then build libraft, here from
# the archive in Debian's source package. Only scripts/run --check follows.
# runs: docs/operations/other-installations.md#from-source:1,2
PAGE=operations/other-installations.md
# shellcheck source=tests/package/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

DEBIAN=$WORK/debian
SUITE=trixie
COPY='git clone --depth 1 --config core.autocrlf=true file:///srv/coolbeans.git'
[ "${2-}" != --debian-12 ] || SUITE=bookworm COPY='git -C /srv/coolbeans.git archive --prefix=coolbeans/ main | tar -x'

enter()
{
    mount --bind "$1" "$1"
    mount -t proc proc "$1/proc"
    mount -t sysfs -o ro sysfs "$1/sys"
    mount --rbind /dev "$1/dev"
    mount -t tmpfs tmpfs "$1/dev/shm"
    [ "$2" = online ] || ip link set lo up
    # After a plain chroot the kernel refuses user namespaces, which a real host allows.
    cd "$1" && pivot_root . mnt && umount -l /mnt
    exec env -i PATH=/usr/sbin:/usr/bin LANG=C.UTF-8 DEBIAN_FRONTEND=noninteractive bash -ec "$3"
}

# as_root online|offline COMMAND
as_root()
{
    local network=()
    [ "$1" = online ] || network=(--net)
    unshare --mount --pid "${network[@]}" --fork --kill-child bash -ec "$(declare -f enter); enter \"\$@\"" _ "$DEBIAN" "$@"
}

# as_user online|offline COMMAND: in the user's clone.
as_user()
{
    as_root "$1" "runuser --login user --command $(printf %q "set -e; cd coolbeans; $2"); exit"
}

make_root()
{
    local image=$KEPT/bare-$SUITE-amd64.tar
    if [ ! -s "$image" ]; then
        mmdebstrap --quiet --format=tar --variant=minbase "$SUITE" "$image.new"
        mv "$image.new" "$image"
    fi
    mkdir "$DEBIAN"
    tar -C "$DEBIAN" -xf "$image"
    cp /etc/{resolv.conf,hosts} "$DEBIAN/etc/"
    cp -r /usr/local/share/ca-certificates "$DEBIAN/usr/local/share/" # downloads may need the host's own CAs
    echo force-unsafe-io >"$DEBIAN/etc/dpkg/dpkg.cfg.d/fast"
    git init --quiet --bare --initial-branch=main "$DEBIAN/srv/coolbeans.git"
    git -C "$ROOT" push --quiet "$DEBIAN/srv/coolbeans.git" HEAD:refs/heads/main
    as_root online "apt-get update && apt-get install -y --no-install-recommends sudo git
        useradd --create-home --shell /bin/bash user
        echo 'user ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/user
        chown -R user /srv/coolbeans.git
        runuser --login user --command '$COPY'" >"$WORK/said" 2>&1
}

# setup_fails OS_RELEASE ARGUMENTS PATTERN
setup_fails()
{
    printf '%b' "$1" >"$DEBIAN/usr/lib/os-release"
    ! as_user offline "scripts/setup $2" >"$WORK/said" 2>&1 || fail "scripts/setup $2 succeeded with $1"
    expect scripts/setup "$(cat "$WORK/said")" "$3"
}

refuses_a_path()
{
    ! as_user offline 'ln -s coolbeans "../a b"; "../a b/scripts/package" --tarball' >"$WORK/said" 2>&1 || fail 'a space is accepted'
    expect scripts/package "$(cat "$WORK/said")" 'cannot build in .*/a b'
}

as_ubuntu()
{
    local ubuntu='ID=ubuntu\nID_LIKE=debian\nVERSION_ID="24.04"\nVERSION_CODENAME=noble\n' hide=$DEBIAN/etc/apt/preferences.d/hide
    sed -n '1s/^deb /deb-src /p' "$DEBIAN/etc/apt/sources.list" >"$DEBIAN/etc/apt/sources.list.d/source.list"
    as_user online 'sudo apt-get update; apt-get source --download-only --tar-only raft' >"$WORK/said" 2>&1
    setup_fails 'ID=fedora\nVERSION_ID=44\n' --check 'fedora 44, because it is not based on Debian'
    setup_fails "$ubuntu" '--check --raft-archive LICENSE' 'LICENSE is not the release archive'
    printf 'Package: libraft-dev libraft0\nPin: version *\nPin-Priority: -1\n' >"$hide"
    as_user online "$(page 'From source' 2)"
    expect 'a second run' "$(as_user offline 'scripts/setup --check' 2>&1 | wc -c)" '^0$'
    as_user offline './scripts/run --check; ! dpkg -s libraft0 2>/dev/null'
}

# The root has neither GCC 16 nor CMake 4.4. Without micromamba, scripts/setup must stop before it installs anything.
add_micromamba()
{
    ! as_user offline 'scripts/setup --check' >"$WORK/said" 2>&1 || fail 'scripts/setup succeeded without a compiler'
    expect scripts/setup "$(cat "$WORK/said")" 'GCC 16, CMake 4.4'
    install "$(command -v micromamba)" "$DEBIAN/usr/local/bin/"
}

command -v micromamba >/dev/null || { echo 'skipped: micromamba is missing' && exit 77; }
make_root
add_micromamba
if [ "${2-}" = --as-ubuntu ]; then
    as_ubuntu
    ONLY=':2$' check_all_run
else
    refuses_a_path
    sources=$(grep -r '' "$DEBIAN"/etc/apt/sources.list*)
    as_user online "$(page 'From source' 1)"
    [ "$(grep -r '' "$DEBIAN"/etc/apt/sources.list*)" = "$sources" ] || fail "apt's sources have changed"
    ONLY=':1$' check_all_run
fi
say passed
