"""Takes the pictures of docs/applications/jobs.md: the dashboard over a cluster with made-up work."""

import math
import pathlib
import random
import time

from browser import Browser
from team import laravel
from cbtest import ROOT, dashboard, testing
from cbtest.beanstalk import Client, Refused
from cbtest.cluster import Cluster
from cbtest.ports import free_address

TUBES = {"thumbnails": 40, "emails": 16, "search.index": 12, "webhooks": 8, "exports": 3}  # puts a round
CLASSES = ["ResizeImage", "SendWelcome", "IndexProduct", "NotifyPartner", "ExportOrders"]  # in the order of TUBES
ERRORS = ["ImagickException: unable to open image", "TransportException: 451 try again later",
          "NoNodeAvailableException: no alive nodes", "ConnectException: connection timed out",
          "QueryException: lock wait timeout exceeded"]
SECRET = "0123456789abcdef"


def work(client, rounds):
    for turn in range(rounds):
        for place, (tube, rate) in enumerate(TUBES.items()):
            client.use(tube)
            client.watch_only([tube])
            for _ in range(int(rate * (1.1 + math.sin(turn / 4 + place)))):
                client.put(laravel(rf"App\Jobs\{CLASSES[place]}"), delay=600 * (random.random() < 0.02))
            try:
                for _ in range(rate * 4 // 5):
                    (job, body), dice = client.reserve(0), random.random()
                    if dice > 0.88:
                        client.use("coolbeans.errors")
                        error = next(text for name, text in zip(CLASSES, ERRORS) if name.encode() in body)
                        client.put(f"error {job} {error}".encode())
                    if tube == "webhooks" and dice > 0.95:
                        client.bury(job)
                    elif dice > 0.88:
                        client.release(job, delay=90 * (tube == "webhooks"))
                    elif dice > 0.01:
                        client.delete(job)
            except Refused:
                pass  # the tube is empty
        time.sleep(0.4)  # a pace, for the rates in the picture


def main():
    parser = testing.parser(__doc__)
    parser.add_argument("--out", type=pathlib.Path, default=ROOT / "docs/pictures")
    options = testing.parse(parser)
    options.out.mkdir(exist_ok=True)
    random.seed(1)
    with Cluster(options, "pictures") as cluster, Client(cluster.listen) as client, Browser() as page:
        cluster.tool("tubes", "--namespace=any", "--timeout=30s", cluster.via_proxy)  # waits for feature level 7
        for tube in TUBES:
            cluster.tool("policy", "set", tube, "max-attempts=2", "dead-letter=failed", cluster.via_proxy)
        (secret := cluster.dir / "secret").write_text(SECRET)
        dashboard.start(cluster, "--listen", address := free_address(), "--user-header=User", "--secret-file", secret,
                        "--admins=alice")
        page.send_headers({"User": "alice", "X-Coolbeans-Secret": SECRET})
        page.get(f"http://{address}/#?view=failed")
        page.find("#range").send_keys("Live")
        page.find("h1").click()
        work(client, 50)
        page.screen(1280, 680)
        page.save_screenshot(str(options.out / "dashboard-light.png"))
        page.find("#tabs a").click()
        page.screen(390, 680, "dark")
        page.sees("#tube-rows", "emails")
        page.save_screenshot(str(options.out / "dashboard-dark.png"))


if __name__ == "__main__":
    main()
