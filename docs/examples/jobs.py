# A producer and a worker with greenstalk: see ../applications/workers.md.
# usage: python3 jobs.py put RECIPIENT,... [DELAY] | work
# Without a policy, a failing job is retried at once and forever: see ../applications/retries.md.
import os
import signal
import sys
import traceback

import greenstalk


def send_email(recipient: str) -> None:
    """The work, which must be safe to repeat."""
    if recipient == "fail":
        raise RuntimeError("the mail server refused it")
    print("sending", recipient, flush=True)


host, port = os.environ.get("QUEUE", "127.0.0.1:11300").rsplit(":", 1)
queue = greenstalk.Client((host, int(port)), use="emails", watch="emails")

if sys.argv[1:2] == ["put"]:
    body, delay = sys.argv[2], int(sys.argv[3]) if sys.argv[3:] else 0
    job_id = queue.put(body, priority=100, delay=delay, ttr=60)
    print("put", job_id)
    sys.exit()

signals = []
signal.signal(signal.SIGTERM, lambda number, _: signals.append(number))

while not signals:
    try:
        job = queue.reserve(timeout=2)  # so that an idle worker notices SIGTERM
    except greenstalk.TimedOutError:
        continue
    try:
        for recipient in job.body.split(","):
            send_email(recipient)
            queue.touch(job)  # restarts the TTR
    except Exception as e:
        print(f"job {job.id} failed: {e}", flush=True)
        queue.use("coolbeans.errors")
        # The exception comes first, because a text is cut at 4 KiB.
        queue.put(f"error {job.id} {e!r}\n{traceback.format_exc()}")
        queue.use("emails")
        queue.release(job, priority=queue.stats_job(job)["pri"])
    else:
        queue.delete(job)
