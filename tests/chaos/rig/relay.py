"""A host's link with a relay in it (relay.c), for as long as its packets shall come late."""

import subprocess

from cbtest.lab import shell
from cbtest.testing import check

END_S = 10


class Relay:
    """`words`: options of chaos_relay. The host keeps its connections; in the moments when the relay comes and goes a few
    of its packets are lost."""

    def __init__(self, program, host, words):
        self.device, self.wire = host.device, f"to-{host.device}"
        self.words = [str(program), self.device, self.wire, *words]
        self.process = None

    def begin(self):
        plug = f"{self.device}000"
        shell(f"ip link add {plug} type veth peer name {self.wire}", f"ip link set {plug} master lan up",
              f"ip link set {self.wire} arp off up")
        self.process = subprocess.Popen(self.words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self._expect("ready")
        shell(f"ip link set {self.device} arp off nomaster")
        self.process.stdin.write("go\n")
        self.process.stdin.flush()
        self._expect("on")

    def _expect(self, word):
        check(self.process.stdout.readline() == f"{word}\n", f"chaos_relay of {self.device} does not say '{word}'")

    def end(self):
        """What still waits is sent first."""
        if self.process is None:
            return
        self.process.stdin.close()
        status = self.process.wait(END_S)
        self.process.stdout.close()
        self.process = None
        shell(f"ip link set {self.device} master lan", f"ip link del {self.wire}")
        check(status == 0, f"chaos_relay of {self.device} ended with {status}")
