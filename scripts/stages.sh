# The stages of scripts/test, scripts/release and scripts/hunt, with their times and results. Sourced after lib.sh.
# shellcheck shell=bash

# CI runs unit tests once. With the sanitizers these would take minutes, and other tests give them the same code.
# shellcheck disable=SC2034 # for the scripts that source this
WITHOUT_SANITIZERS='^(test_(history_random|sim_oracle_clean|jsm_released|levels|lockstep|workloads)|manual_has_the_options)$'

# begin_stages NAME: the results go to build/results/NAME. However the script ends, it prints them.
begin_stages()
{
    cd "$ROOT" || exit 1
    RESULTS=$ROOT/build/results/$1
    rm -rf "$RESULTS"
    mkdir -p "$RESULTS"
    STAGE='' REPEAT='' ASIDE='' BEGAN='' WHERE=''
    ulimit -c 0
    trap finish EXIT
    trap 'exit 130' INT TERM HUP
}

# Prints the time of the running stage, if there is one, and records it for the list at the end.
end_stage()
{
    [ -n "$BEGAN" ] || return 0
    local seconds=$((SECONDS - BEGAN))
    say "--- $STAGE took $seconds s"
    printf '%3d min %2d s  %s%s\n' $((seconds / 60)) $((seconds % 60)) "$STAGE" "$WHERE" >>"$RESULTS/times"
    BEGAN=''
}

# stage NAME REPEAT: the heading of a stage and how to run it alone.
stage()
{
    end_stage
    STAGE=$1 REPEAT=$2 BEGAN=$SECONDS
    printf '\n'
    say "=== $STAGE ($REPEAT)"
}

# Whatever ended the run, the last line is the count.
finish()
{
    local status=$?
    trap - EXIT
    if [ -n "$ASIDE" ]; then
        kill -- "-$ASIDE" 2>/dev/null || true
        cat "$RESULTS/aside.log" || true # the cause of the failure may be there
    fi
    end_stage
    [ ! -s "$RESULTS/times" ] || printf '\nTime of each stage:\n%s\n' "$(cat "$RESULTS/times")"
    if [ "$status" != 0 ] && [ -n "$STAGE" ]; then
        status=1
        printf '\nThe stage "%s" failed; to repeat it: %s\n' "$STAGE" "$REPEAT"
    fi
    if [ -s "$RESULTS/failed" ]; then
        status=1
        printf '\nStages with failed checks; to repeat them, with %s first on the PATH:\n' "$TOOLCHAIN/bin"
        cat "$RESULTS/failed"
    fi
    printf '\nall stages took %d min %d s\n' $((SECONDS / 60)) $((SECONDS % 60))
    if ! command -v python3 >/dev/null; then
        printf '0 passed, 0 failed, 0 skipped\n'
        exit 1
    fi
    if ! python3 scripts/summary.py tests/skips.txt "$RESULTS" && [ "$status" = 0 ]; then
        status=1
    fi
    exit "$status"
}

# compile PRESET [TARGET...]
compile()
{
    stage "build $1" "cmake --preset $1 && cmake --build --preset $1"
    build "$@"
}

# programs_of ARGUMENTS...: prints the targets of the unit tests that ctest selects in the release build.
programs_of()
{
    ctest --test-dir build/release --show-only "$@" 2>/dev/null | sed -En 's/^ *Test *#[0-9]*: //; s/_(16k|64k|long)$//; /^test_/p' |
        sort -u | grep -Fxf <(cmake --build --preset release --target help | cut -d : -f 1)
}

# run_check NAME COMMAND...: a stage that counts as one test. If it fails, the next stages still run, so that one run
# shows every failure.
run_check()
{
    local name=$1 outcome=run
    shift
    stage "$name" "$*"
    if ! "$@"; then
        outcome=fail
        printf '  %s: %s\n' "$name" "$*" >>"$RESULTS/failed"
    fi
    printf '<testsuite><testcase name="%s" status="%s"/></testsuite>\n' "$name" "$outcome" >"$RESULTS/$name.junit.xml"
}

# run_tests NAME PRESET JOBS ARGUMENTS...: a run of ctest. After a failed test the next stages run too.
run_tests()
{
    local name=$1 folder=build/$2 jobs=$3 status=0
    shift 3
    stage "tests: $name" "ctest --test-dir $folder --output-on-failure ${*@Q}"
    ctest --test-dir "$folder" -C long --show-only=json-v1 >"$RESULTS/$name.tests.json"
    ctest --test-dir "$folder" --output-on-failure --no-tests=error --timeout 300 -j "$jobs" \
        --output-junit "$RESULTS/$name.junit.xml" "$@" || status=$?
    if [ "$status" != 0 ]; then
        printf '  %s: %s\n' "$name" "$REPEAT" >>"$RESULTS/failed"
        grep -qs '<testcase' "$RESULTS/$name.junit.xml" || return "$status" # the last line would count no failure
    fi
}

# same_digests PRESETS...: a seed is the same run in builds of every kind.
same_digests()
{
    stage 'digests of the simulator' 'cat build/*/tests/sim.digest after ctest -R sim_determinism'
    local preset digests=()
    for preset in "$@"; do
        [ -s "build/$preset/tests/sim.digest" ] || die "sim_determinism has not passed in the build $preset"
        digests+=("$(cat "build/$preset/tests/sim.digest")")
        printf '%s  %s\n' "${digests[-1]}" "$preset"
    done
    [ "$(printf '%s\n' "${digests[@]}" | sort -u | wc -l)" = 1 ] || die 'the same seed gives different simulator digests in different builds'
}

# begin_aside COMMAND...: tests of daemons mostly wait. What only computes runs meanwhile, on the time that they leave.
begin_aside()
{
    set -m # a process group, to be ended as one
    (
        set +m
        BEGAN='' WHERE=' (in the background)'
        trap end_stage EXIT
        chrt --idle --pid 0 "$BASHPID" || renice -n 19 -p "$BASHPID"
        "$@"
    ) >"$RESULTS/aside.log" 2>&1 </dev/null &
    ASIDE=$!
    set +m
}

end_aside()
{
    local status=0
    stage 'waiting for the background stages' 'the command of the last stage below'
    wait "$ASIDE" || status=$?
    ASIDE=''
    cat "$RESULTS/aside.log"
    return "$status"
}

# Ends a script that has run all its stages.
end_stages()
{
    end_stage
    STAGE=''
}
