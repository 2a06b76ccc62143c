# A directory, $SYSROOT, with Debian 12's libraries for one architecture. Sourced by scripts/tarball.
# shellcheck shell=bash disable=SC2016 # mmdebstrap and dpkg expand their own variables
#
# Programs that are built with a later glibc's headers need that glibc, so the host's libraries cannot be used. The packages are only
# unpacked; none of their scripts runs. An empty $SYSROOT stands for the host.
SOURCE_FORMAT='${Package} ${source:Package}=${source:Version}\n'

# Prints the libraries in the section [build] of scripts/packages.
sysroot_packages()
{
    echo libc6-dev
    awk '/^\[/ { on = $1 == "[build]" } on && $1 ~ /-dev$/ && $2 != "libraft" { print $1 }' "$ROOT/scripts/packages"
}

# sysroot_make ARCH: does nothing if the directory already has the packages.
sysroot_make()
{
    local packages deb link mode=root
    packages=$(sysroot_packages | xargs)
    ! grep -qsxF "$packages" "$SYSROOT/complete" || return 0
    say "downloading Debian 12's libraries for $1"
    rm -rf "$SYSROOT"
    mkdir -p "$SYSROOT"
    [ "$(id -u)" = 0 ] || mode=chrootless
    logged "sysroot-$1" mmdebstrap --mode="$mode" --variant=extract --architectures="$1" --include="$packages" \
        --aptopt='Acquire::Retries "3"' --skip=check/qemu,chroot/mount \
        --extract-hook='mkdir "$1/debs" && cp "$1"/var/cache/apt/archives/*.deb "$1/debs"' bookworm "$SYSROOT" || exit 1
    for deb in "$SYSROOT"/debs/lib*.deb "$SYSROOT"/debs/zlib*.deb; do
        dpkg-deb --show --showformat="$SOURCE_FORMAT" "$deb" >>"$SYSROOT/sources"
        deb=${deb##*/}
        dpkg-deb --fsys-tarfile "$SYSROOT/debs/$deb" | tar -t | sed "s|^\.|${deb%%_*}: |" >>"$SYSROOT/files"
    done
    rm -r "$SYSROOT/debs"
    # An absolute link would lead to the host's file.
    find "$SYSROOT/usr" "$SYSROOT"/lib* -type l -lname '/*' | while read -r link; do
        ln -sfnr "$SYSROOT$(readlink "$link")" "$link"
    done
    echo "$packages" >"$SYSROOT/complete"
}

# Prints the URI of the mirror that the libraries came from.
sysroot_mirror()
{
    sed -n '1s|.* \([^ ]*://[^ ]*\) .*|\1|p' "$SYSROOT/etc/apt/sources.list"
}

# sysroot_owners LIBRARY...: prints "file-name package" for each.
sysroot_owners()
{
    local names=("${@##*/}") files name
    if [ -n "$SYSROOT" ]; then
        files=$(grep -F "/lib/$TRIPLET/" "$SYSROOT/files")
    else
        files=$(dpkg-query --search "*/lib/$TRIPLET/lib*.so.*")
    fi
    for name in "${names[@]}"; do
        awk -F '[:/]' -v name="$name" '!found && !/^diversion/ && $NF == name { print name, $1; found = 1 } END { exit !found }' \
            <<<"$files" || die "cannot find the licence of $name: no package contains it"
    done
}

# Prints "package source-package=version" for each package.
sysroot_sources()
{
    if [ -n "$SYSROOT" ]; then
        cat "$SYSROOT/sources"
    else
        dpkg-query --show --showformat="$SOURCE_FORMAT"
    fi
}
