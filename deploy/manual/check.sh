#!/bin/bash
# Each option and command of --help is in the manual page, and no other does; the completions and the configuration files
# know them too.
#
# usage: check.sh PROGRAMS_DIR PAGES_DIR
set -euo pipefail
bin=$1 pages=$2 status=0

# Option names at the beginning of the rows of --help. The continuation of an example is not a row.
of_help()
{
    sed -nE '/\\$/{N;d}; s/^ {2,6}(-[^ ].*)/\1/p' | sed -E 's/ {2,}.*//' | grep -oE -- '(^|[ ,])--?[a-zA-Z][a-z-]*' | tr -d ' ,' | sort
}

# The same in the rows of a page, of the sub-command $1 if there is one.
of_page()
{
    sed 's/\\-/-/g' | awk -v section="${1-}" '
        /^\.S[HS] / { on = section == "" || $0 == ".SS " section }
        on && row { print } { row = /^\.TP/ }' | grep -oE -- '\\fB--?[a-zA-Z][a-z-]*' | sed 's/^\\fB//' | sort
}

# same WHAT HELP PAGE
same()
{
    if [ -z "$2" ] || [ "$2" != "$3" ]; then
        printf '%s: --help and the manual page differ:\n%s\n' "$1" "$(diff <(echo "$2") <(echo "$3"))"
        status=1
    fi
}

# is_key DAEMON NAME
is_key()
{
    ! grep -q 'unknown key' <<<"$("$bin/$1" --check-config --config <(echo "$2 = 1") 2>&1)"
}

for daemon in coolbeans-node coolbeans-proxy; do
    options=$("$bin/$daemon" --help | of_help)
    same "$daemon" "$options" "$(of_page <"$pages/$daemon.8")"
    no_keys=$(for name in $(sed -n 's/^--//p' <<<"$options"); do is_key "$daemon" "$name" || echo "$name"; done | xargs)
    if [ "$no_keys" != 'check-config config help version' ]; then
        echo "$daemon: these options are no keys of its configuration file: $no_keys"
        status=1
    fi
done

mapfile -t commands < <("$bin/coolbeans" help --all | sed -nE 's/^  ([a-z-]+( [a-z-]+)?)  .*/\1/p')
same 'coolbeans' "$(printf '%s\n' "${commands[@]}")" "$(sed -n 's/\\-/-/g; s/^\.SS coolbeans //p' "$pages/coolbeans.1")"
# shellcheck disable=SC1091 # made by the build
. "$pages/coolbeans.bash"
for command in "${commands[@]}"; do
    read -ra path <<<"$command"
    options=$("$bin/coolbeans" "${path[@]}" --help | of_help)
    same "coolbeans $command" "$options" "$(of_page "coolbeans $command" <"$pages/coolbeans.1")"
    COMP_WORDS=(coolbeans "${path[@]}") COMP_CWORD=${#path[@]}
    _coolbeans coolbeans "${path[-1]}" "${COMP_WORDS[-2]}"
    if [[ " ${COMPREPLY[*]} " != *" ${path[-1]} "* ]] || ! grep -qF "'$command '*)" "$pages/_coolbeans"; then
        echo "coolbeans $command: bash or zsh does not complete it"
        status=1
    fi
    COMP_WORDS+=(-) COMP_CWORD=$((COMP_CWORD + 1))
    _coolbeans coolbeans - "${path[-1]}"
    completed=$(printf '%s\n' "${COMPREPLY[@]}" | sort)
    if [ "$completed" != "$(grep -e -- <<<"$options")" ]; then
        printf 'coolbeans %s: bash completes to other options: %s\n' "$command" "${COMPREPLY[*]}"
        status=1
    fi
done
exit "$status"
