#!/usr/bin/env python3
"""The installed packages survive power cuts: just after the installation, and under load on ext4 and on xfs.

After each cut the services start by themselves, and the clients' history has no violation. On a disk that ignores
flushes, the same check must find lost jobs.
"""

import random

from cbtest import lab, manual
from cbtest.beanstalk import Client
from cbtest.history import History
from cbtest.testing import check, equal, say

import disk
import guest
import traffic
from guest import CLIENT_ADDRESS

CUTS = 2  # on each file system
DATA = "/var/lib/coolbeans/node"


def cut_after_the_installation(vm):
    block = manual.block("docs/operations/install.md#one-host").text
    vm.must(block.replace("sudo apt install", "apt install --yes") + "echo first | coolbeans put default -")
    say(f"power cut after the installation, with {vm.cut_power()} unflushed writes")
    vm.boot()
    vm.must("systemctl is-active coolbeans-node; systemctl is-active coolbeans-proxy")
    equal(vm.must("dpkg --audit; dpkg --verify coolbeans coolbeans-node coolbeans-proxy"), "", "damaged packages")
    vm.must("echo 'PROXY_OPTIONS=-l 0.0.0.0' >/etc/coolbeans/proxy.env; sync; systemctl restart coolbeans-proxy")
    traffic.wait_for_service(CLIENT_ADDRESS)
    with Client(CLIENT_ADDRESS) as client:
        equal(client.peek(1), (1, b"first\n"), "the job from before the cut")
        client.delete(1)


def move_the_data_to_xfs(vm):
    vm.must(f"""systemctl stop coolbeans-node
        mount /dev/vdc /mnt; cp -a {DATA}/. /mnt; umount /mnt; find {DATA} -mindepth 1 -delete
        echo '/dev/vdc {DATA} xfs x-systemd.device-timeout={guest.PATIENCE_S} 0 0' >>/etc/fstab
        systemctl daemon-reload; mount {DATA}; sync
        systemctl start coolbeans-node""")


def cuts_under_load(vm, data_disk, rng, file_system, count):
    """Returns the violations. Jobs stay in the queue from one cut to the next."""
    history = History()
    for _ in range(count):
        traffic.wait_for_service(CLIENT_ADDRESS)
        with traffic.Traffic(CLIENT_ADDRESS, history, rng, producers=4, consumers=4) as load:
            load.wait_acked(rng.randrange(100, 500))
            data_disk.fail_in_a_flush(guest.PATIENCE_S)
            at_risk = vm.cut_power()
            load.hang_up()
        say(f"{file_system}: power cut after {load.acked} acknowledged puts, with {at_risk} unflushed writes")
        vm.boot()
        equal(vm.must(f"findmnt --noheadings --output FSTYPE --target {DATA}"), file_system, "the file system")
    traffic.wait_for_service(CLIENT_ADDRESS)
    found = traffic.violations(CLIENT_ADDRESS, history, rng)
    say(f"{file_system}: {traffic.acknowledged(history)} acknowledged puts, {len(found)} lines of violations")
    return found


def power_cuts(net):
    rng = random.Random(net.seed)
    disk.copy(guest.ROOT_IMAGE, net.dir / "root.img")
    lab.shell(f"truncate -s 1G '{net.dir}/xfs.img'", f"mkfs.xfs -q '{net.dir}/xfs.img'")
    root, xfs = disk.Disk(net.dir / "root.img", rng), disk.Disk(net.dir / "xfs.img", rng)
    with guest.Guest(net, guest.packages(), root, [xfs]) as vm:
        cut_after_the_installation(vm)
        equal(cuts_under_load(vm, root, rng, "ext4", CUTS), [], "violations on ext4")
        move_the_data_to_xfs(vm)
        equal(cuts_under_load(vm, xfs, rng, "xfs", CUTS), [], "violations on xfs")

        say("the disk now ignores flushes")
        xfs.ignores_flushes = True
        found = cuts_under_load(vm, xfs, rng, "xfs", 1)
        check(traffic.has_lost_jobs(found), f"the test does not notice a disk that ignores flushes: {found}")


if __name__ == "__main__":
    guest.main([power_cuts])
