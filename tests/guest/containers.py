#!/usr/bin/env python3
"""The image runs under Podman and under Docker, and compose.yaml forms a cluster that survives killed nodes.

Each container becomes healthy and stops with status 0, and the clients' history has no violation.
"""

import json
import random

from cbtest import ROOT
from cbtest.beanstalk import Client
from cbtest.history import History
from cbtest.testing import check, equal, say, until

import guest
import traffic
from guest import CLIENT_ADDRESS, PATIENCE_S

IMAGE = guest.BUILT / "image.tar"
# Under emulation a health check takes several seconds, so the image's interval would leave no time for anything else.
HEALTH = {"timeout": "60s", "interval": "40s"}
CONFINED = "--read-only --cap-drop ALL --security-opt no-new-privileges --memory 256m --pids-limit 64"
COMPOSE = "docker compose -f compose.yaml -f /tmp/slow.json"
DOCKER_LOAD = "systemctl start docker; docker load --input image.tar; systemctl stop docker.socket docker containerd"
NODES = ["n1", "n2", "n3"]


def inspect(vm, engine, *names):
    return json.loads(vm.must(f"{engine} inspect {' '.join(names)} 2>/dev/null"))


def wait_until_healthy(vm, engine, *names):
    def are_healthy():
        states = [found["State"] for found in inspect(vm, engine, *names)]
        check(all(state["Running"] for state in states), f"a container has ended: {states}")
        return all(state["Health"]["Status"] == "healthy" for state in states)
    until(f"healthy {names}", PATIENCE_S, are_healthy, 10)


def check_history(name, history, rng):
    traffic.wait_for_service(CLIENT_ADDRESS)
    equal(traffic.violations(CLIENT_ADDRESS, history, rng), [], f"violations under {name}")
    say(f"{name}: none of {traffic.acknowledged(history)} acknowledged jobs was lost or duplicated")


def one_container(vm, rng, engine, *options):
    """Three containers use one volume in turn, each with another form of the command."""
    history, options = History(), [*options, *(f"--health-{key} {value}" for key, value in HEALTH.items())]

    def start(command):
        vm.must(f"{engine} run --detach --name queue {CONFINED} {' '.join(options)} "
                f"--publish 11300:11300 --volume binlog:/data coolbeans {command}")
        traffic.wait_for_service(CLIENT_ADDRESS)
        say(f"{engine}: serving with the command '{command}'")

    def end(how, status):
        with traffic.Traffic(CLIENT_ADDRESS, history, rng) as load:
            load.wait_acked(100)
            vm.must(f"{engine} {how} queue; {engine} wait queue")
            load.hang_up()
        equal(inspect(vm, engine, "queue")[0]["State"]["ExitCode"], status, f"the exit status after {engine} {how}")
        vm.must(f"{engine} rm queue")

    start("beanstalkd -p 11300 -b /data")
    wait_until_healthy(vm, engine, "queue")
    guest.check_confinement(vm.must, f"{engine} exec queue", 256 << 20, 999)
    vm.must(f"{engine} exec queue coolbeans status --timeout 1m")
    end("stop --time 60", 0)
    start("-p 11300 -b /data")
    end("kill", 137)
    start("")
    check_history(engine, history, rng)
    vm.must(f"{engine} rm --force --volumes queue")


def compose(vm, rng):
    """The second file only gives the health checks more time, and publishes the port to the test."""
    services = {name: {"healthcheck": HEALTH} for name in [*NODES, "proxy"]}
    services["proxy"]["ports"] = [f"{CLIENT_ADDRESS}:11300"]
    vm.write("/tmp/slow.json", json.dumps({"services": services}))
    vm.must("mkdir -p /usr/local/lib/docker/cli-plugins; ln -s /srv/docker-compose /usr/local/lib/docker/cli-plugins/")
    containers, history = [f"srv-{name}-1" for name in services], History()

    def leader_of_three():
        code, output = vm.run(f"{COMPOSE} exec -T proxy coolbeans status --json --timeout 1m 2>/dev/null")
        status = code == 0 and json.loads(output)
        return status and status["survives"] == 1 and status["leader"]

    vm.must(f"{COMPOSE} up --detach")
    wait_until_healthy(vm, "docker", *containers)
    vm.must("exec 3<>/dev/tcp/127.0.0.1/11300")  # where compose.yaml publishes it
    leader = until("three healthy members", PATIENCE_S, leader_of_three)
    with traffic.Traffic(CLIENT_ADDRESS, history, rng, pace=0.2) as load:
        load.wait_acked(50)
        say(f"killing the leader, {leader}")
        # `docker kill` would turn off the restart policy.
        vm.must(f"kill -9 {inspect(vm, 'docker', f'srv-{leader}-1')[0]['State']['Pid']}")
        load.wait_acked(50)
    until("the killed member", PATIENCE_S, leader_of_three)
    equal({found["Name"]: found["RestartCount"] for found in inspect(vm, "docker", *containers)},
          {f"/{name}": int(name == f"srv-{leader}-1") for name in containers}, "restarts")

    vm.must(f"{COMPOSE} stop")
    equal([found["State"]["ExitCode"] for found in inspect(vm, "docker", *containers)], [0] * 4, "exit statuses")
    vm.must(f"{COMPOSE} down; {COMPOSE} up --detach")
    check_history("compose", history, rng)


def under_podman(net):
    with guest.Guest(net, [IMAGE], load_image="podman load --input image.tar") as vm:
        # Its default subnet contains the lab's.
        say(vm.must("podman network create --subnet 10.89.0.0/24 own >/dev/null; podman --version"))
        # Podman 4.3 changes the timeout only together with the command.
        _, command = inspect(vm, "podman image", "coolbeans")[0]["Healthcheck"]["Test"]
        one_container(vm, random.Random(net.seed), "podman", "--network own", f"--health-cmd {command}")


def under_docker(net):
    rng = random.Random(net.seed)
    files = [IMAGE, ROOT / "deploy/container/compose.yaml", guest.tool("docker-compose")]
    with guest.Guest(net, files, load_image=DOCKER_LOAD) as vm:
        say(vm.must("systemctl start docker; docker --version"))
        one_container(vm, rng, "docker")
        compose(vm, rng)


def temporary_on_overlayfs(net):
    """The recipe for CI keeps its data on the container's own file system, which lacks O_TMPFILE before Linux 6.10."""
    with guest.Guest(net, [IMAGE], load_image=DOCKER_LOAD) as vm:
        vm.must("systemctl start docker")
        vm.must("docker run --detach --name queue --no-healthcheck --publish 11300:11300 coolbeans --temporary")
        traffic.wait_for_service(CLIENT_ADDRESS)
        with Client(CLIENT_ADDRESS, PATIENCE_S) as client:
            job = client.put(b"hello")
            equal(client.reserve(), (job, b"hello"), "the job")
            client.delete(job)
        found = vm.must("docker exec queue find /tmp -name term-vote -exec stat --file-system --format %T {} +")
        equal(found, "overlayfs", "the file system of the Raft log")
        say(f"a job has run on overlayfs, under Linux {vm.must('uname -r')}")
        vm.must("docker stop --time 60 queue")
        equal(inspect(vm, "docker", "queue")[0]["State"]["ExitCode"], 0, "the exit status")


if __name__ == "__main__":
    guest.main([under_docker, under_podman, temporary_on_overlayfs], needs_image=True)
