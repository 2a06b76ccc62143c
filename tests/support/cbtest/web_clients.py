"""The command sequences of web applications, and a count of the log entries that they cause."""

from cbtest.beanstalk import Client


def dispatch(client, tube, body):
    """Sends Laravel's BeanstalkdQueue::pushRaw."""
    client.use(tube)
    return client.put(body)


def web_request(address, tube, body):
    """Connects, sends `use` and `put`, and closes."""
    with Client(address) as client:
        return dispatch(client, tube, body)


def ignore_others(worker, tubes, watched):
    for other in watched:
        if other not in tubes:
            worker.ignore(other)


def watch_one(worker, tube):
    worker.watch(tube)
    ignore_others(worker, [tube], worker.list_tubes_watched())


def poll(worker, tubes):
    """Polls empty tubes in turn, as Laravel's BeanstalkdQueue::pop does with pheanstalk 5 and later."""
    for tube in tubes:
        watch_one(worker, tube)
        worker.ask("reserve-with-timeout 0", "TIMED_OUT")


def run_job(worker, tubes):
    """Sends what Laravel's queue:work does for a job in the last of its tubes."""
    poll(worker, tubes[:-1])
    watch_one(worker, tubes[-1])
    job, _ = worker.reserve(0)
    worker.stats_job(job)
    worker.delete(job)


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
