#!/bin/bash
# The proxy's package reads /etc/default/beanstalkd as systemd does, and runs nothing in it.
set -euo pipefail
HELPER=$(dirname "${BASH_SOURCE[0]}")/../../deploy/debian/helpers/beanstalkd-options
FILE=$(mktemp)
trap 'rm "$FILE"' EXIT

# gives CONTENT LINES: CONTENT has printf's escapes; LINES are joined by ";".
gives()
{
    local found
    printf '%b' "$1" >"$FILE"
    found=$("$HELPER" "$FILE" | paste -sd ';')
    [ "$found" = "$2" ] || { printf 'for %s\nexpected: %s\nfound:    %s\n' "$1" "$2" "$found" && exit 1; }
}

gives '' 'listen = 127.0.0.1'
gives 'BEANSTALKD_LISTEN_ADDR=0.0.0.0\nBEANSTALKD_LISTEN_PORT=11300\n' 'listen = 0.0.0.0'
gives 'BEANSTALKD_EXTRA=-z 1048576\n' 'listen = 127.0.0.1;max-job-size = 1048576'
gives '; BEANSTALKD_LISTEN_PORT=1\n  BEANSTALKD_LISTEN_PORT = 2  \n#BEANSTALKD_LISTEN_PORT=3' 'listen = 127.0.0.1;port = 2'
gives 'BEANSTALKD_LISTEN_PORT=1\rBEANSTALKD_LISTEN_ADDR="::1"\r\nBEANSTALKD_LISTEN_PORT=\x272\x27' 'listen = ::1;port = 2'
gives 'BEANSTALKD_EXTRA="-b \\"/a b\\" \\\n -z9"\n' 'listen = 127.0.0.1;max-job-size = 9'
gives 'BEANSTALKD_EXTRA=-b * \\\n -p 7\n' 'listen = 127.0.0.1;port = 7'
gives 'export BEANSTALKD_LISTEN_PORT=1\nexit 1\n' 'listen = 127.0.0.1'
gives "BEANSTALKD_LISTEN_ADDR=\$(hostname)" "listen = \$(hostname)"
