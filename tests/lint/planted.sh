#!/bin/bash
# Each planted fault of the simulator and the chaos rig can be laid on the source as it is.
cd "$(dirname "${BASH_SOURCE[0]}")/../.." || exit 1
bad=0
for p in tests/*/mutants/*.patch; do
    if ! patch -p1 --dry-run --silent --force <"$p" >/dev/null; then
        echo "$p cannot be laid on the source any more: make it anew"
        bad=1
    fi
done
exit $bad
