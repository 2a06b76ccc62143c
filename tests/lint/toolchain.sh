#!/bin/bash
# scripts/toolchain.sh chooses the right programs. They, and micromamba, are stand-ins that only print a version or a sysroot.
set -euo pipefail
scripts=$(cd "$(dirname "${BASH_SOURCE[0]}")/../../scripts" && pwd)
work=$(mktemp -d)
trap 'rm -r "$work"' EXIT
cd "$work"
mkdir -p clone/scripts system
cp "$scripts"/{lib,toolchain}.sh clone/scripts/
for name in bash chmod dirname basename dpkg flock ln mkdir readlink realpath rm sed sleep tail; do
    ln -s "$(command -v $name)" system/
done

# program PATH VERSION [SYSROOT]
program()
{
    mkdir -p "${1%/*}"
    cat >"$1" <<END
#!/bin/sh
[ "\$1" = -print-sysroot ] && echo "${3-}" || echo "$2"
END
    chmod +x "$1"
}

# provide TOOL FOLDER...: runs what scripts/setup runs, with only these folders on the PATH.
provide()
{
    local folders=("${@:2}" system)
    HOME=$work/home FOLDERS=$(printf "$work/%s:" "${folders[@]}") bash -c '. clone/scripts/lib.sh; . clone/scripts/toolchain.sh
        PATH=$TOOLCHAIN/bin:${FOLDERS%:}; tools_check "$1"; tool_provide "$1"' setup "$1" >said 2>&1
}

# is_link NAME TARGET
is_link()
{
    local target
    target=$(readlink "clone/build/toolchain/bin/$1")
    [ "$target" = "$work/$2" ] || { echo "line ${BASH_LINENO[0]}: $1 points to $target, not to $2" && exit 1; }
}

program old/gcc 12.2.0
program old/cmake 'cmake version 4.3.9'
program old/ctest ''
for tool in gcc cmake node; do
    ! provide $tool old || { echo "$tool is old or missing, but was accepted" && exit 1; }
done

# An old compiler and ccache come first.
program cache/ccache 16.2.0
ln -s ccache cache/gcc
program new/gcc-16 16.2.0
provide gcc old cache new
is_link cc new/gcc-16
is_link gcc new/gcc-16
provide gcc old # as under sudo
is_link cc new/gcc-16

# A GCC with its own sysroot is passed over, also as the link of an earlier run. What it failed to configure is reset.
program conda/gcc 16.2.0 /conda/sysroot
program wrapped/gcc 16.2.0 /
ln -sf "$work/conda/gcc" clone/build/toolchain/bin/gcc
ln -sf "$work/conda/gcc" clone/build/toolchain/bin/cc
! provide gcc conda || { echo 'a GCC with its own sysroot was accepted' && exit 1; }
mkdir -p clone/build/{failed,good}/CMakeFiles
touch clone/build/{failed,good}/CMakeCache.txt clone/build/good/build.ninja
provide gcc conda wrapped
is_link cc wrapped/gcc
[[ -z $(ls clone/build/failed) && -f clone/build/good/CMakeCache.txt ]] ||
    { echo 'the failed configuration was kept, or the good one was reset' && exit 1; }

# ctest is beside the target of a link, and 4.10 is later than 4.4.
program lone/cmake 'cmake version 4.4.0'
program opt/cmake 'cmake version 4.10.0'
program opt/ctest ''
ln -s ../opt/cmake new/cmake
provide cmake old lone new
is_link cmake new/cmake
is_link ctest opt/ctest

program download/bin/node v26.1.0
program download/bin/npm ''
mkdir mamba
cat >mamba/micromamba <<END
#!/bin/sh
echo "\$*" >>"$work/downloads" && /bin/cp -r "$work/download" "\$4"
END
chmod +x mamba/micromamba
provide node mamba
rm -r clone/build
provide node mamba
is_link npm home/.cache/coolbeans/toolchain/node-26/bin/npm
[ "$(grep -c 'nodejs=26$' downloads)" = 1 ] || { echo 'Node.js 26 was not downloaded exactly once' && exit 1; }
