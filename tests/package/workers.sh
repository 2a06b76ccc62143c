# Real client libraries at work on the machines, and the count of their jobs. Sourced after lib.sh.
# shellcheck shell=bash
declare -A WORKERS=() SOCKETS=() LIBRARIES=([beaneater.rb]=ruby [pheanstalk.php]=php [jackd.js]=node)
if python3 -c 'import greenstalk' 2>/dev/null; then
    LIBRARIES[with_greenstalk.py]=python3
else
    say 'greenstalk is left out: Debian has no package of it, and python3 finds no other'
fi

sockets_of()
{
    find "/proc/${WORKERS[$1]}/fd" -lname 'socket:*' -printf '%l '
}

# Each gets on, and over the connection that it began with: some libraries would connect again without a word.
check_workers()
{
    local name goal deadline=$((SECONDS + 60))
    for name in "${!WORKERS[@]}"; do
        goal=$(($(wc -l <"$WORK/$name.jobs") + 4))
        until [ "$(wc -l <"$WORK/$name.jobs")" -ge "$goal" ]; do
            kill -0 "${WORKERS[$name]}" && ((SECONDS < deadline)) || fail "$name has stopped: $(tail "$WORK/$name.jobs")"
            sleep 0.05
        done
        [ "${SOCKETS[$name]:=$(sockets_of "$name")}" = "$(sockets_of "$name")" ] || fail "$name has connected again"
    done
}

# They are programs of this machine, in the network of that one.
start_workers()
{
    local file name
    rm -f "$WORK/$1.stop"
    for file in "${!LIBRARIES[@]}"; do
        name=$1-${file%.*}
        touch "$WORK/$name.jobs"
        NODE_PATH=$ROOT/tests/system/protocol/clients/node/node_modules nsenter -t "${PID[$1]}" -n setpriv --pdeathsig=KILL \
            "${LIBRARIES[$file]}" "$ROOT/tests/package/workers/$file" "$name-$SECONDS" "$WORK/$1.stop" >>"$WORK/$name.jobs" 2>&1 </dev/null &
        WORKERS[$name]=$!
    done
    check_workers
}

stop_workers()
{
    local file name
    touch "$WORK/$1.stop"
    for file in "${!LIBRARIES[@]}"; do
        name=$1-${file%.*}
        wait "${WORKERS[$name]}" || fail "$name has failed: $(tail "$WORK/$name.jobs")"
        unset "WORKERS[$name]" "SOCKETS[$name]"
    done
}

count_jobs()
{
    local count
    ! grep -vE '^(put|done) ' "$WORK"/*.jobs || fail 'a client has complained'
    diff <(sed -n 's/^put //p' "$WORK"/*.jobs | sort) <(sed -n 's/^done //p' "$WORK"/*.jobs | sort) >"$WORK/said"
    count=$(cat "$WORK"/*.jobs | grep -c '^put')
    expect "the cluster's count" "$(talk a 'stats\r\n')" "^total-jobs: $count$"
    say "$count jobs, each done once, by ${!LIBRARIES[*]}; no client saw an error or connected again"
}
