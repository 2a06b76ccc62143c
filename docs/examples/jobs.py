# A producer and a worker with greenstalk (pip install greenstalk).
# usage: python3 jobs.py put TEXT | work
# Without a policy, a failing job is retried at once and forever: see ../applications/retries.md.
import os
import sys
import traceback

import greenstalk


def send_email(text: str) -> None:
    """The work, which must be safe to repeat."""
    if text == "fail":
        raise RuntimeError("the mail server refused it")
    print("sending", text, flush=True)


host, port = os.environ.get("QUEUE", "127.0.0.1:11300").rsplit(":", 1)
queue = greenstalk.Client((host, int(port)), use="emails", watch="emails")

if sys.argv[1:2] == ["put"]:
    print("put", queue.put(sys.argv[2], ttr=60))
    sys.exit()

while True:
    job = queue.reserve()
    try:
        send_email(job.body)
    except Exception as e:
        queue.use("coolbeans.errors")
        # The exception comes first, because a text is cut at 4 KiB.
        queue.put(f"error {job.id} {e!r}\n{traceback.format_exc()}")
        queue.use("emails")
        queue.release(job, queue.stats_job(job)["pri"])
    else:
        queue.delete(job)
