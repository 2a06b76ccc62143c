#!/bin/bash
# Builds what the tests of this folder need into build/guest, unless it is there and current. They run this themselves.
#
#   tests/guest/prepare.sh BUILD
#
# BUILD is the finished build that the packages are made from.
# shellcheck source=scripts/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/../../scripts/lib.sh"
. "$ROOT/tests/package/machine.sh"

BUILD=$(realpath "${1:?usage: prepare.sh BUILD}")
OUT=$ROOT/build/guest
SYSTEM=(systemd-sysv udev dbus kmod iproute2 procps socat e2fsprogs xfsprogs linux-image-cloud-amd64 tiny-initramfs)
# These would only take the emulated processor's time.
UNUSED=(getty.target systemd-logind.service e2scrub_reap.service timers.target)

# cached NAME INPUTS: runs make_NAME, unless it has succeeded with the same inputs.
cached()
{
    local stamp=$OUT/$1.inputs
    [ "$(cat "$stamp" 2>/dev/null)" != "$2" ] || return 0
    say "building the guest's $1"
    rm -f "$stamp"
    "make_$1"
    echo "$2" >"$stamp"
}

# checksum PATH...: of the files in and below these paths of the checkout.
checksum()
{
    (cd "$ROOT" && find "$@" -name __pycache__ -prune -o -type f -print0 | sort -z | xargs -0 cksum | cksum)
}

make_packages()
{
    "$ROOT/scripts/package" --from "$BUILD"
    rm -f "$OUT"/*.deb
    cp "$BUILD"/packages/*.deb "$OUT/"
}

make_debian()
{
    rm -f "$OUT/debian.tar"
    # The kernel's own hook would make an initrd for this host's disks.
    INITRD=No machine_image "$OUT/debian.tar" "${PACKAGES[@]}"
}

make_root()
{
    local tree=$OUT/tree version
    rm -rf "$tree" "$OUT/root.img"
    mkdir "$tree"
    tar -C "$tree" -xf "$OUT/debian.tar"
    version=$(ls "$tree/lib/modules")
    chroot "$tree" mktirfs -o /boot/initrd -m no -M no --include-modules=virtio_pci,virtio_blk "$version"
    cp "$tree/boot/vmlinuz-$version" "$OUT/kernel"
    cp "$tree/boot/initrd" "$OUT/"
    echo guest >"$tree/etc/hostname"
    printf '127.0.0.1 localhost\n127.0.1.1 guest\n' >"$tree/etc/hosts"
    : >"$tree/etc/resolv.conf"
    cp "$ROOT/tests/guest/test-shell.service" "$tree/etc/systemd/system/"
    chroot "$tree" systemctl --quiet enable test-shell.service
    chroot "$tree" systemctl --quiet mask "${UNUSED[@]}"
    mke2fs -q -t ext4 -E lazy_itable_init=0,lazy_journal_init=0 -d "$tree" "$OUT/root.img" 8G
    rm -rf "$tree"
}

[ "$(dpkg --print-architecture)" = amd64 ] || die 'the guest runs the packages of this host, which must be amd64'
"$ROOT/scripts/setup" --guest
mkdir -p "$OUT"
cached packages "$(checksum "$BUILD"/bin/coolbeans* deploy)"
mapfile -t PACKAGES < <(printf '%s\n' "${SYSTEM[@]}" && dependencies "$OUT"/*.deb)
cached debian "${PACKAGES[*]}"
cached root "${PACKAGES[*]} $(checksum tests/guest/prepare.sh tests/guest/test-shell.service)"
