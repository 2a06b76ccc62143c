# Shared by the scripts of this folder: sourced, never run.
# shellcheck shell=bash
set -euo pipefail
ROOT=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
LOGS=$ROOT/build/logs
TOOLCHAIN=$ROOT/build/toolchain # see toolchain.sh
[[ $ROOT != *:* ]] || TOOLCHAIN=~/.cache/coolbeans/toolchain # a folder on the PATH cannot have a colon
# Then Debian's own tools: a python3 or ruby from elsewhere does not see Debian's client libraries.
export PATH=$TOOLCHAIN/bin:/usr/sbin:/usr/bin:/sbin:/bin:$PATH
export PYTHONPATH=$ROOT/tests/support${PYTHONPATH:+:$PYTHONPATH}
SECONDS=0

# Prints the comment at the top of the running script.
usage()
{
    sed -n '1d; /^#/!q; s/^# \{0,1\}//p' "$0"
}

# say TEXT: one line with the seconds since the script began, so that a long step shows that it moves.
say()
{
    printf '[%4ds] %s\n' "$SECONDS" "$*"
}

# die TEXT: one sentence that says what failed and how to mend it.
die()
{
    printf '%s: %s\n' "$(basename "$0")" "$*" >&2
    exit 1
}

# For a script that builds without running scripts/setup. Otherwise it would use Debian's older CMake.
require_setup()
{
    [ -x "$TOOLCHAIN/bin/cc" ] && [ -x "$TOOLCHAIN/bin/cmake" ] || die 'the build tools are not set up; run scripts/setup'
}

# signs_of_life NAME LOG: every 15 seconds the last line of the log, for as long as this script lives.
signs_of_life()
{
    local began=$SECONDS shown=15
    while sleep 1 >/dev/null 2>&1 && kill -0 $$ 2>/dev/null; do
        if ((SECONDS - began >= shown)); then
            say "  $1: $shown s, $(tail -n 1 "$2" | tr -cd '[:print:]' | cut -c 1-80)"
            shown=$((shown + 15))
        fi
    done
}

# logged NAME COMMAND...: runs it with its output in build/logs/NAME.log, and shows the end of that when
# it fails. The command is in the foreground, so that Ctrl-C ends it too.
logged()
{
    local name=$1 log=$LOGS/$1.log status=0 signs
    shift
    mkdir -p "$LOGS"
    : >"$log"
    signs_of_life "$name" "$log" &
    signs=$!
    "$@" >"$log" 2>&1 || status=$?
    kill "$signs" 2>/dev/null || true
    wait "$signs" 2>/dev/null || true
    if ((status != 0)); then
        tail -n 40 "$log" >&2
        printf '%s: "%s" failed (status %d); the complete output is in %s\n' \
            "$(basename "$0")" "$name" "$status" "${log#"$ROOT"/}" >&2
    fi
    return "$status"
}

# configure PRESET [-DNAME=VALUE...]: the first half of `build`, for a script that lists the tests to choose its targets.
configure()
{
    require_setup
    logged "$1-configure" env -C "$ROOT" flock "build/$1.lock" cmake --preset "$@"
}

# build PRESET [-DNAME=VALUE...] [TARGET...]: configures build/PRESET, and builds the targets, or else those of the preset.
# The folder's lock lets scripts run at the same time.
build()
{
    local word options=() targets=()
    for word in "${@:2}"; do
        case $word in
        -D*) options+=("$word") ;;
        *) targets+=("$word") ;;
        esac
    done
    configure "$1" "${options[@]}" &&
        logged "$1-build" env -C "$ROOT" flock "build/$1.lock" cmake --build --preset "$1" ${targets[0]:+--target} "${targets[@]}"
}
