"""The command sequences of PHP applications, and a count of the log entries that they cause."""

from cbtest.beanstalk import Client


def web_request(address, tube, body):
    """Connects, sends `use` and `put`, and closes."""
    with Client(address) as client:
        client.use(tube)
        return client.put(body)


def poll(worker, tubes):
    """Polls empty tubes in turn, as a Laravel worker does. The worker must watch only the last of them."""
    for previous, tube in zip([tubes[-1], *tubes], tubes):
        worker.watch(tube)
        worker.ignore(previous)
        worker.ask("reserve-with-timeout 0", "TIMED_OUT")


def entries(cluster):
    """Returns the leader's commit index."""
    return cluster.status(cluster.leader())["commit"]
