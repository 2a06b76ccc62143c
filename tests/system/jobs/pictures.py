"""Takes the pictures of docs/JOBS.md: the dashboard over a cluster with made-up work."""

import json
import math
import pathlib
import random
import time

from browser import Browser
from cbtest import ROOT, testing
from cbtest.beanstalk import Client, Refused
from cbtest.cluster import Cluster
from cbtest.tool import Tool

TUBES = {"thumbnails": 40, "emails": 16, "search.index": 12, "webhooks": 8, "exports": 3}  # puts a round


def work(client, rounds):
    for turn in range(rounds):
        for place, (tube, rate) in enumerate(TUBES.items()):
            client.use(tube)
            client.watch_only([tube])
            for _ in range(int(rate * (1.1 + math.sin(turn / 4 + place)))):
                body = {"order": random.randrange(10**4, 10**5), "event": random.choice(["paid", "shipped", "refunded"])}
                client.put(json.dumps(body).encode(), delay=600 * (random.random() < 0.02))
            try:
                for _ in range(rate * 4 // 5):
                    job, dice = client.reserve(0)[0], random.random()
                    if tube == "webhooks" and dice > 0.95:
                        client.bury(job)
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
    with (Cluster(options, "pictures") as cluster, Client(cluster.listen) as client,
          Tool(options, cluster.via_proxy).dashboard() as url, Browser() as page):
        page.get(url + "#webhooks")
        work(client, 50)
        page.screen(1280, 560)
        page.save_screenshot(str(options.out / "dashboard-light.png"))
        page.find("#close").click()
        page.screen(390, 560, "dark")
        page.sees("#tubes", "Tubes")
        page.save_screenshot(str(options.out / "dashboard-dark.png"))


if __name__ == "__main__":
    main()
