# Shared by the tests of the tarball. Sourced after lib.sh.
# shellcheck shell=bash disable=SC2153 # lib.sh sets ROOT

# unpack TARBALL ROOT: verifies the tarball, and unpacks it in ROOT/opt/coolbeans.
unpack()
{
    (cd "$(dirname "$1")" && sha256sum --quiet --check "$1.sha256")
    mkdir -p "$2/opt/coolbeans"
    tar -C "$2/opt/coolbeans" --strip-components=1 -xzf "$1"
    (cd "$2/opt/coolbeans" && sha256sum --quiet --check SHA256SUMS)
}

# tarball_in DIR ARCH: prints the path of this version's tarball.
tarball_in()
{
    local version
    version=$(sed -n 's/^project(coolbeans VERSION \([0-9.]*\).*/\1/p' "$ROOT/CMakeLists.txt")
    realpath -e "$1/coolbeans-$version-linux-$2.tar.gz"
}

# The first process of the namespaces of `serves`. All others end with it.
serve_one_job()
{
    local root=$1 client=$2 began pid
    shift 2
    ip link set lo up
    mkdir -p "$root"/{proc,dev,data}
    mount -t proc proc "$root/proc"
    mount --rbind /dev "$root/dev"
    began=${EPOCHREALTIME/./}
    "$@" >"$root/serve.log" 2>&1 &
    pid=$!
    until (: </dev/tcp/127.0.0.1/11300) 2>/dev/null; do
        kill -0 "$pid" || return 1
        sleep 0.01
    done
    /usr/bin/ruby "$client" <(echo '{"listen": "127.0.0.1:11300"}') >&2
    echo $(((${EPOCHREALTIME/./} - began) / 1000))
    kill "$pid"
    wait "$pid"
}

# serves ROOT COMMAND...: runs a `coolbeans serve` command, sends a job through it with a client library, and stops it.
# Prints the milliseconds from the start to the deletion of the job.
serves()
{
    timeout --signal=KILL 120 unshare --net --mount --pid --fork --kill-child --mount-proc \
        bash -ec "$(declare -f serve_one_job); serve_one_job \"\$@\"" _ "$1" "$ROOT/scripts/check_job.rb" "${@:2}" ||
        fail "${*:2} failed: $(cat "$1/serve.log")"
}

# serves_in ROOT: the same for the tarball in that root directory, as an unprivileged user.
serves_in()
{
    install -d -o 65534 "$1/data"
    serves "$1" chroot --userspec=65534:65534 "$1" /opt/coolbeans/bin/coolbeans serve -l 127.0.0.1 -b /data
}
