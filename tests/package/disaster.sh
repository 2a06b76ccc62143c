#!/bin/bash
# Three hosts are set up twice and take over the jobs of a stock Debian beanstalkd. They lose a disk, then two hosts, and
# grow back to three. Every command comes from the docs or from the tool's output. No job may be missing or doubled.
#
# usage: disaster.sh WORK_DIR [PACKAGES_DIR]    PACKAGES_DIR: packages that are built already
PAGE=operations/install.md
# shellcheck source=tests/package/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

declare -A NODE=([a]=n1 [b]=n2 [c]=n3)
PORT_A=11400 # beanstalkd has 11300 there

# documented PAGE PATTERN: the page's first command that matches, without its prompt and comment.
documented()
{
    # shellcheck disable=SC2016 # the backticks are those of a code fence
    sed -nE '/^```sh$/,/^```$/p; s/^\$ //p' "$ROOT/docs/$1" | sed 's/  *# .*//' | awk -v pattern="$2" '$0 ~ pattern && !n++' | grep . ||
        fail "$1 has no command like $2"
}

# run MACHINE PAGE PATTERN [FLAGS]
run()
{
    local command
    command=$(documented "$2" "$3")
    say "  $1: $command ${4-}"
    on "$1" "$command ${4-}" >"$WORK/said"
}

wait_whole()
{
    on "$1" 'until coolbeans status --survives 1; do sleep 0.5; done' >"$WORK/said"
}

# put MACHINE PORT LABEL COUNT [DELAY]: jobs with distinct bodies.
put()
{
    local i body requests='use mail\r\n'
    for ((i = 0; i < $4; i++)); do
        body=job-$3-$i
        requests+="put 0 ${5-0} 600 ${#body}\\r\\n$body\\r\\n"
        echo "$body" >>"$WORK/expected"
    done
    [ "$(talk "$1" "$requests" "$2" | grep -c ^INSERTED)" = "$4" ] || fail "the puts of $3 failed"
}

set_up()
{
    cp "$WORK/prod/${NODE[$1]}.bundle" "$WORK/$1/srv/packages/"
    on "$1" "$(page 'Three hosts' 2 | sed "s/\<n1\>/${NODE[$1]}/")" >"$WORK/said"
}

set_up_twice()
{
    say 'set-up, beside a beanstalkd with jobs'
    put a 11300 buried 5
    talk a "watch mail\\r\\n$(printf 'reserve-job %s\\r\\nbury %s 0\\r\\n' 1 1 2 2 3 3 4 4 5 5)" >"$WORK/said"
    put a 11300 old 100
    put a 11300 delayed 20 5000000
    on b "apt install ./coolbeans_*.deb; $(page 'Three hosts' 1)" >"$WORK/said"
    mv "$WORK/b/srv/packages/prod" "$WORK/"
    for host in a b c; do
        set_up "$host"
    done
    wait_whole a
    for host in a b c; do
        set_up "$host"
        expect "the second set-up of $host" "$(cat "$WORK/said")" 'nothing was changed'
    done
}

migrate()
{
    say 'migration'
    on a "echo 'port = $PORT_A' >>/etc/coolbeans/proxy.conf; systemctl enable --now coolbeans-proxy" >"$WORK/said"
    run a operations/migration.md 'coolbeans migrate start'
    run a operations/migration.md 'echo .migrate-from'
    run a operations/migration.md 'restart coolbeans-proxy'
    put a "$PORT_A" during 30
    put a 11300 late 3
    run a operations/migration.md 'coolbeans migrate finish' '--quiet 3s'
    run a operations/migration.md 'sed .*migrate-from'
    run a operations/migration.md 'restart coolbeans-proxy'
    run a operations/migration.md 'disable --now beanstalkd'
}

# A new host with the name and address of a lost one.
rebuild()
{
    mv "$WORK/$1" "$(mktemp -d "$WORK/lost.XXXXXX")"
    make "$1" without
    machine_boot "$1"
    machine_reconnect a "$1"
    set_up "$1"
}

lose_one()
{
    say 'b loses its disk'
    machine_lose b
    rebuild b
    run b operations/recovery.md 'coolbeans member replace '
    wait_whole a
}

# printed PATTERN: the commands of the step that matches, in the output of recover.
printed()
{
    awk -v pattern="$1" '/^  [0-9]+\. / { on = $0 ~ pattern } on && sub(/^       /, "")' "$WORK/steps" | grep . ||
        fail "recover printed no step like $1: $(cat "$WORK/steps")"
}

lose_two()
{
    local commands
    say 'backup, then b and c are lost'
    run a operations/backup.md 'coolbeans backup '
    run a operations/backup.md 'coolbeans verify '
    on a 'coolbeans transfer-leader n1' >"$WORK/said" # the leader has every acknowledged job
    put c 11300 after-backup 40
    machine_lose b
    machine_lose c
    run a operations/recovery.md 'systemctl stop coolbeans-node'
    run a operations/recovery.md 'coolbeans recover --data-dir' --yes
    cp "$WORK/said" "$WORK/steps"
    commands=$(printed 'Start the node' && printed 'each proxy')
    on a "$commands" >"$WORK/said"
    put a "$PORT_A" recovered 10
    for host in b c; do
        say "$host joins"
        rebuild "$host"
        commands=$(printed "Add ${NODE[$host]}")
        on "$host" "$commands" >"$WORK/said"
    done
    wait_whole a
}

count_jobs()
{
    local total requests i
    say 'the new hosts have every job once'
    on a 'systemctl stop coolbeans-node' >"$WORK/said"
    total=$(wc -l <"$WORK/expected")
    expect 'the states' "$(talk c 'stats-tube mail\r\n' | xargs)" \
        "ready: $((total - 25)) current-jobs-reserved: 0 current-jobs-delayed: 20 current-jobs-buried: 5 "
    requests='use mail\r\nwatch mail\r\nkick 1000\r\nkick 1000\r\n'
    for ((i = 0; i < total + 10; i++)); do
        requests+='reserve-with-timeout 0\r\n'
    done
    diff <(sort "$WORK/expected") <(talk c "$requests" | grep ^job- | sort) || fail 'jobs are missing (<) or doubled (>)'
    say "all $total jobs are there"
}

prepare "${@:2}"
make a
make b without
make c without
for host in a b c; do
    machine_boot "$host"
done
machines_connect a b c
set_up_twice
migrate
lose_one
lose_two
count_jobs
