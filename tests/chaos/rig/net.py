"""The rig's hosts (cbtest.lab) by name, and what faults do to their networks. The clients run beside the rig itself."""

from cbtest import lab
from rig.shell import Failed, run


class Net:
    """`numbers` maps each host's name to the last number of its address."""

    def __init__(self, options, numbers, **how):
        net = lab.Net(options)
        self.lab = {name: net.host(number, **how) for name, number in numbers.items()}
        self.hosts = {name: host.address for name, host in self.lab.items()}

    def within(self, name):
        """Returns the prefix of a command that runs on that host."""
        return self.lab[name].enter

    def break_connections(self, name, peers):
        """Ends that host's TCP connections to these addresses, as if each had been reset."""
        which = f"( {' or '.join(f'dst {p}' for p in peers)} )"
        had = self._connections(name, which)
        run(*self.within(name), "ss", "-K", "-t", which)
        left = had & self._connections(name, which)
        if left:  # ss says nothing of what the kernel did not do
            raise Failed(
                f"ss -K leaves {len(left)} of {len(had)} connections of {name} as they were: this kernel does not "
                "end connections (CONFIG_INET_DIAG_DESTROY)"
            )

    def _connections(self, name, which):
        """The two ends of each."""
        lines = run(*self.within(name), "ss", "-H", "-t", "-n", "state", "established", which).splitlines()
        return {tuple(line.split()[-2:]) for line in lines}

    def nft(self, name, rules):
        run(*self.within(name), "nft", "-f", "-", text=rules)

    def tc(self, name, *words):
        run(*self.within(name), "tc", *words)
