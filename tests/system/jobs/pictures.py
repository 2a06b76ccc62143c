"""Takes the pictures of docs/applications/jobs.md: the dashboard over a cluster with made-up work."""

import contextlib
import math
import pathlib
import random
import time

from browser import Browser
from cbtest import ROOT, dashboard, testing
from cbtest.beanstalk import Client, Refused
from cbtest.cluster import Cluster
from cbtest.ports import free_address

TUBES = {"thumbnails": 12, "emails": 6, "search.index": 4, "webhooks": 8, "exports": 3}  # puts a round
SECRET = "0123456789abcdef"


def work(client, seconds):
    """The webhooks begin to fail after two thirds of the time."""
    began = time.monotonic()
    while (passed := time.monotonic() - began) < seconds:
        for place, (tube, rate) in enumerate(TUBES.items()):
            client.use(tube)
            client.watch(tube)
            for _ in range(round(rate * (0.9 + 0.7 * math.sin(passed / 4 + place)))):
                client.put(b"{}", delay=600 * (random.random() < 0.02))
            with contextlib.suppress(Refused):  # the tube is empty
                for _ in range(rate):
                    job, _ = client.reserve(0)
                    if tube == "webhooks" and passed > seconds * 2 / 3:
                        client.release(job, delay=600)
                    else:
                        client.delete(job)
            client.ignore(tube)
        time.sleep(1 - (time.monotonic() - began) % 1)  # a pace, for the rates in the picture


def main():
    parser = testing.parser(__doc__)
    parser.add_argument("--out", type=pathlib.Path, default=ROOT / "docs/pictures")
    options = testing.parse(parser)
    options.out.mkdir(exist_ok=True)
    random.seed(1)
    with Cluster(options, "pictures") as cluster, Client(cluster.listen) as client, Browser() as page:
        (secret := cluster.dir / "secret").write_text(SECRET)
        dashboard.start(cluster, "--listen", address := free_address(), "--user-header=User", "--secret-file", secret,
                        "--admins=alice")
        page.send_headers({"User": "alice", "X-Coolbeans-Secret": SECRET})
        page.get(f"http://{address}/")
        page.find("#range").send_keys("Live")
        page.find("h1").click()
        cluster.tool("put", "invoices", "{}", cluster.via_proxy)  # no worker takes it
        work(client, 180)
        page.screen(1280, 860)
        page.save_screenshot(str(options.out / "dashboard-light.png"))
        page.screen(390, 860, "dark")
        page.sees("#tube-rows", "emails")
        page.save_screenshot(str(options.out / "dashboard-dark.png"))


if __name__ == "__main__":
    main()
