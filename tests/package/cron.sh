#!/bin/bash
# Follows the guide from a crontab line to a service, on a machine with systemd. A stop lets the job finish, a failure is
# retried later, runs do not pile up, and a killed worker returns.
#
# usage: cron.sh WORK_DIR BIN_DIR
# runs: docs/applications/work.md#replace-a-crontab-line:1,2,3
PAGE=applications/work.md
# shellcheck source=tests/package/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

SECTION='Replace a crontab line'

# wait_for CONDITION: on the machine, in the folder of its user.
wait_for()
{
    on a "cd /srv/app; until $1; do sleep 0.1; done" >"$WORK/said" || fail "it never held that $1"
}

install_programs()
{
    local library
    mkdir -p "$WORK/a/srv/packages"
    cp "$1"/coolbeans{,-node,-proxy} "$WORK/a/usr/bin/"
    for library in $(ldd "$1"/coolbeans{,-node,-proxy} | awk '$2 == "=>" { print $3 }' | sort -u); do
        [ -e "$WORK/a$library" ] || cp "$library" "$WORK/a/usr/lib/"
    done
}

follow_the_guide()
{
    on a 'useradd --create-home --home-dir /srv/app app; systemd-run coolbeans serve -l 127.0.0.1 -b /var/lib/queue' >"$WORK/said"
    wait_for 'coolbeans policy unset none'
    install -m 755 <(page "$SECTION" 1) "$WORK/a/usr/local/bin/report"
    page "$SECTION" 2 >"$WORK/a/etc/systemd/system/report.service"
    # shellcheck disable=SC2016 # the machine expands it
    install -m 755 <(echo 'echo "run by $USER"; until [ -e go ]; do sleep 0.1; done; exit "$(cat go)"') "$WORK/a/srv/app/make-report"
    on a "systemd-analyze verify report.service; $(page "$SECTION" 3)" >"$WORK/said"
}

a_stop_lets_the_job_finish()
{
    on a 'coolbeans schedule run report' >"$WORK/said"
    wait_for 'grep -q "run by app" report-*.log'
    on a 'systemctl stop --no-block report' >"$WORK/said"
    wait_for 'systemctl is-active report | grep -q deactivating'
    on a 'cd /srv/app; echo 0 >next; mv next go; systemctl stop report' >"$WORK/said"
    expect 'the finished job' "$(talk a 'stats\r\n')" '^cmd-delete: 1$'
}

a_failure_waits_and_nothing_piles_up()
{
    on a "echo 1 >/srv/app/go; systemctl start report; $(page "$SECTION" 3 | sed -n "s/--cron '[^']*'/--every 1s/p")" >"$WORK/said"
    wait_for 'coolbeans jobs --retrying | grep -q "exit status 1"'
    wait_for 'coolbeans schedule list | grep -q skipped'
    expect 'the jobs' "$(talk a 'stats\r\n' | xargs)" 'current-jobs-ready: 0 .*current-jobs-delayed: 1 '
}

a_killed_worker_returns()
{
    on a 'systemctl kill --signal=KILL --kill-whom=main report; rm /srv/app/report-*.log; coolbeans kick reports --state delayed' >"$WORK/said"
    wait_for 'grep -q "run by app" report-*.log'
}

use_image sudo
machine_make a
install_programs "$2"
machine_boot a
follow_the_guide
a_stop_lets_the_job_finish
a_failure_waits_and_nothing_piles_up
a_killed_worker_returns
check_all_run
say passed
