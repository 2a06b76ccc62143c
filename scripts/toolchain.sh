# Finds GCC, CMake and Node.js in the required versions, which Debian 12 and 13 lack. Sourced by scripts/setup.
# shellcheck shell=bash
#
# Each is linked into $TOOLCHAIN/bin, which the scripts search before /usr/bin. One that is not on the PATH comes from
# conda-forge, if micromamba is installed.
declare -A TOOL_VERSION=([gcc]=16 [cmake]=4.4 [node]=26)
declare -A TOOL_NAME=([gcc]=GCC [cmake]=CMake [node]=Node.js)
declare -A TOOL_COMPANION=([cmake]=ctest [node]=npm)

# tool_is_recent TOOL PROGRAM
tool_is_recent()
{
    local option=--version output
    [ "$1" != gcc ] || option=-dumpfullversion
    output=$("$2" "$option" 2>/dev/null) && [[ $output =~ [0-9]+(\.[0-9]+)+ ]] &&
        dpkg --compare-versions "${BASH_REMATCH[0]}" ge "${TOOL_VERSION[$1]}"
}

# tool_find TOOL: prints the first suitable program on the PATH, or else one that an earlier run has installed.
tool_find()
{
    local program
    while read -r program; do
        # The links may be on the PATH under another name, and must not come to point at themselves.
        if [ ! "${program%/*}" -ef "$TOOLCHAIN/bin" ] && tool_is_recent "$1" "$program"; then
            realpath --no-symlinks "$program"
            return 0
        fi
    done < <(type -aP "$1" "$1-${TOOL_VERSION[$1]}" "$TOOLCHAIN/$1/bin/$1")
    return 1
}

# tools_check TOOL...: stops if one can be neither found nor installed.
tools_check()
{
    local tool missing=''
    ! command -v micromamba >/dev/null || return 0
    for tool in "$@"; do
        tool_find "$tool" >/dev/null || missing+="${missing:+, }${TOOL_NAME[$tool]} ${TOOL_VERSION[$tool]}"
    done
    [ -z "$missing" ] ||
        die "the PATH lacks these, or later versions: $missing. Install them, or install micromamba, with which this" \
            "script gets them from conda-forge. See docs/reference/platforms.md"
}

# Each tool has a prefix of its own, because GCC would link the libraries of the others in place of Debian's.
tool_install()
{
    local prefix=$TOOLCHAIN/$1 package=$1
    case $1-$(uname -m) in
    gcc-x86_64) package=gcc_impl_linux-64 ;;
    gcc-*) package=gcc_impl_linux-$(uname -m) ;;
    node-*) package=nodejs ;;
    esac
    say "installing ${TOOL_NAME[$1]} ${TOOL_VERSION[$1]} from conda-forge into ${prefix#"$ROOT"/}"
    rm -rf "$prefix"
    logged "$1-install" micromamba create --yes --prefix "$prefix" --override-channels --channel conda-forge \
        "$package=${TOOL_VERSION[$1]}" || exit 1
    if [ "$1" = gcc ]; then # without the option, it uses a C library of its own
        printf '#!/bin/bash\nexec %q --sysroot=/ "$@"\n' "$prefix/bin/$(uname -m)-conda-linux-gnu-gcc" >"$prefix/bin/gcc"
        chmod +x "$prefix/bin/gcc"
    fi
}

# tool_link PROGRAM NAME: leaves a correct link alone, because a running build may use it.
tool_link()
{
    [ "$(readlink "$TOOLCHAIN/bin/$2")" = "$1" ] || ln -sfn "$1" "$TOOLCHAIN/bin/$2"
}

tool_provide()
{
    local program companion=${TOOL_COMPANION[$1]-}
    tool_find "$1" >/dev/null || tool_install "$1"
    program=$(tool_find "$1") || die "the installed ${TOOL_NAME[$1]} does not run; see build/logs/$1-install.log"
    mkdir -p "$TOOLCHAIN/bin"
    tool_link "$program" "$1"
    if [ "$1" = gcc ]; then
        tool_link "$program" cc
    else
        tool_link "${program%/*}/$companion" "$companion"
    fi
}
