#!/bin/bash
# Builds the container image with buildah, and runs image.py on it. It needs root, a Debian mirror and conda-forge, but no registry.
#
#   tests/package/image.sh WORK [BASE.tar]
#
# BASE.tar is a Debian 13 root that stands in for debian:13-slim; mmdebstrap makes one if it is not given. The image
# stays in WORK/store, and is built again only if its sources have changed.
set -euo pipefail
ROOT=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)

for program in buildah mmdebstrap micromamba; do
    command -v $program >/dev/null || { echo "skipped: $program is missing" && exit 77; }
done
unshare --mount true || { echo 'skipped: cannot create namespaces' && exit 77; }
# buildah's mounts then end with this script.
[ -n "${OWN_MOUNTS-}" ] || OWN_MOUNTS=1 exec unshare --mount "$0" "$@"

mkdir -p "${1:?usage: image.sh WORK [BASE.tar]}"
WORK=$(realpath "$1")
BASE=${2-$WORK/base.tar}

store()
{
    buildah --root "$WORK/store" --runroot "$WORK/run" --storage-driver vfs "$@"
}

build()
{
    local base commit
    if [ ! -s "$BASE" ]; then
        mmdebstrap --quiet --variant=minbase --format=tar --dpkgopt='path-exclude=/usr/share/'{doc,man,locale}'/*' \
            --dpkgopt='path-include=/usr/share/doc/*/copyright' trixie "$BASE.new"
        mv "$BASE.new" "$BASE"
    fi
    base=$(store from scratch)
    store add --quiet "$base" "$BASE" /
    store config --env PATH=/usr/sbin:/usr/bin "$base"
    store commit --quiet --rm "$base" docker.io/library/debian:13-slim
    base=$(store from scratch)
    store copy --quiet "$base" "$(realpath "$(command -v micromamba)")" /bin/micromamba
    store commit --quiet --rm "$base" "$(grep -o 'docker.io/mambaorg/micromamba:[^ ]*' "$ROOT/deploy/container/Dockerfile")"
    commit=$(git -C "$ROOT" rev-parse --short HEAD) || commit=
    # The downloads may need the host's own CAs.
    store bud --pull-never --isolation chroot --format docker --build-arg "CB_COMMIT=$commit" \
        --volume /usr/local/share/ca-certificates:/usr/local/share/ca-certificates:ro \
        -f "$ROOT/deploy/container/Dockerfile" -t coolbeans "$ROOT"
}

sources="$BASE $(cd "$ROOT" && find CMakeLists.txt LICENSE README.md cmake deploy docs proto scripts src tests/package/image.sh \
    -name __pycache__ -prune -o -type f -print0 | sort -z | xargs -0 cksum | cksum)"
if [ "$(cat "$WORK/sources" 2>/dev/null)" != "$sources" ] || ! store inspect --type image coolbeans >/dev/null; then
    rm -f "$WORK/sources"
    build
    echo "$sources" >"$WORK/sources"
fi
store images
store inspect --type image coolbeans >"$WORK/image.json"
container=$(store from --pull-never coolbeans)
trap 'store rm "$container" >/dev/null' EXIT
for program in coolbeans-node coolbeans-proxy beanstalkd; do
    store run --isolation chroot --user 12345:0 "$container" $program --version | grep ' (commit .*, feature level '
done

# The chroot isolation of 'buildah run' has no process 1, so image.py starts the containers from the mounted root.
root=$(store mount "$container")
if readelf --dynamic "$root"/usr/bin/coolbeans{,-node,-proxy} | grep -E 'R(UN)?PATH'; then
    echo "the programs search the builder's folders for libraries" && exit 1
fi
touch "$root/etc/hosts"
"$ROOT/tests/run" "$ROOT/tests/package/image.py" --root "$root" --config "$WORK/image.json" --work "$WORK" --jobs 20000
