"""The same as beaneater.rb.

usage: python3 with_greenstalk.py NAME STOP
"""

import itertools
import os
import sys
import time

import greenstalk

name, stop = sys.argv[1:]
with greenstalk.Client(("127.0.0.1", 11300), use="work", watch="work") as queue:
    for n in itertools.takewhile(lambda _: not os.path.exists(stop), itertools.count(1)):
        queue.put(f"{name}-{n}", ttr=600)
        print(f"put {name}-{n}", flush=True)
        job = queue.reserve()
        print(f"done {job.body}", flush=True)
        time.sleep(0.02)  # the work
        queue.touch(job)
        queue.delete(job)
