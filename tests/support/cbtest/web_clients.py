"""The command sequences of web applications, and a count of the log entries that they cause."""

from cbtest.beanstalk import Client


def web_request(address, tube, body):
    """Connects, sends `use` and `put`, and closes."""
    with Client(address) as client:
        client.use(tube)
        return client.put(body)


def ignore_others(worker, tubes, watched):
    for other in watched:
        if other not in tubes:
            worker.ignore(other)


def poll(worker, tubes):
    """Polls empty tubes in turn, as Laravel's BeanstalkdQueue::pop does with pheanstalk 5 and later."""
    for tube in tubes:
        worker.watch(tube)
        ignore_others(worker, [tube], worker.list_tubes_watched())
        worker.ask("reserve-with-timeout 0", "TIMED_OUT")


def start_symfony(worker, tube):
    """Sends what Symfony Messenger's Connection::get does first. Later calls only repeat the reserve."""
    if worker.watch(tube) > 1:
        ignore_others(worker, [tube], worker.list_tubes_watched())
    worker.ask("reserve-with-timeout 0", "TIMED_OUT")


def start_backburner(worker, tubes):
    """Sends Beaneater's Tubes#watch!, which Backburner calls before a `reserve` without a timeout."""
    watched = worker.list_tubes_watched()
    for tube in tubes:
        worker.watch(tube)
    ignore_others(worker, tubes, watched)


def entries(cluster):
    """Returns the leader's commit index."""
    return cluster.status(cluster.leader())["commit"]
