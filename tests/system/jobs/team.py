"""In a browser behind nginx, one user finds a failed Laravel job and sends its link to an admin, who redrives it."""
# runs: docs/operations/dashboard.md#the-reverse-proxy

import json
import socket
import subprocess
import uuid

from browser import Browser
from page import agree, check_fits
from selenium.webdriver.common.keys import Keys

from cbtest import dashboard, manual, testing
from cbtest.cluster import Cluster
from cbtest.ports import free_address
from cbtest.testing import check, equal, until

READER = "<img src=x>bob"
CLASS = r"App\Jobs\SendWelcome"


def laravel(name):
    return json.dumps({"uuid": str(uuid.uuid4()), "displayName": name,
                       "job": r"Illuminate\Queue\CallQueuedHandler@call"}, separators=(",", ":")).encode()


def retry(client):
    """Fails a job in a tube without a policy."""
    client.use("hooks")
    client.watch_only(["hooks", "default"])
    job = client.put(READER.encode())
    client.release(client.reserve()[0], delay=600)
    return job


def start_nginx(c, public, upstream):
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-noenc",
                    "-subj", "/CN=test", "-keyout", "key", "-out", "cert"], cwd=c.dir, check=True, capture_output=True)
    location = manual.block("docs/operations/dashboard.md#the-reverse-proxy").text.replace("127.0.0.1:11305", upstream)
    folders = "".join(f"{kind}_temp_path tmp;" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    (c.dir / "nginx.conf").write_text(f"""daemon off; master_process off; pid nginx.pid; events {{}}
        http {{ access_log off; {folders}
            server {{ listen {public} ssl; ssl_certificate cert; ssl_certificate_key key; {location} }} }}""")
    c.spawn("nginx", "nginx", "-p", c.dir, "-c", "nginx.conf", "-e", "stderr")
    until("nginx listens", 60, (c.dir / "nginx.pid").exists)


def log_in(page, url, user):
    page.get("about:blank")
    page.get(url)
    page.find("[name=user]").send_keys(user, Keys.TAB, dashboard.PASSWORD, Keys.ENTER)


def a_reader_finds_the_job(page, url, job):
    """Returns the links to the search and to the job."""
    page.screen(360, 740)
    log_in(page, url, READER)
    page.sees("#account", f"{READER} read-only")
    page.sees("#totals .failed", "2")
    equal(page.texts("#totals :is(.retrying, .due, .scheduled) span"), ["1", "0", "0"], "the other totals")
    equal(page.texts("#tube-rows [data-key=failed] td + td"), ["0", "2", "–"], "ready, failed and oldest")
    equal(page.texts("#totals .retrying .top"), ["2"], "a graph from before the login")
    check_fits(page)
    for tab, selector, text in (("retrying", "#failure-job-rows p", "hooks · 1 attempt · released"),
                                ("activity", "#activity-rows [data-key=default] .failed", "100%"),
                                ("workers", "#worker-rows td", f"{socket.gethostname()}:"),
                                ("failed", "#failure-job-rows p", "default → failed · 1 attempt")):
        page.find(f"#tabs [data-view={tab}]").click()
        page.sees(selector, text)
        equal(page.value("[document.querySelectorAll('img').length, document.cookie]"), [0, ""], "markup and cookies")
        check_fits(page)
    page.sees("#failure-job-rows b", READER)
    page.find("#failure-grep").send_keys(CLASS, Keys.ENTER)
    page.sees("#failure-jobs-note", "Search results")
    of_search = page.current_url
    page.find("#failure-job-rows button").click()
    page.sees("#job-title", f"Job {job}")
    page.sees("#job-facts", "s ago")
    of_job = page.current_url
    equal(page.texts("[data-admin]"), [], "a reader's buttons")
    check_fits(page)
    page.press(Keys.ESCAPE)
    page.find("#logout").click()
    page.sees("#login", "Log in")
    return of_search, of_job


def sharing(options):
    with Cluster(options, "team", nodes=1) as c, c.client() as client, Browser() as page:
        c.tool("policy", "set", "default", "max-attempts=1", "dead-letter=failed", c.via_proxy)
        _, job = client.put(laravel(READER)), client.put(laravel(CLASS))
        for _ in range(2):
            client.release(client.reserve()[0])
        found = c.tool.json("jobs", "failed", "--grep", CLASS, "--body=2", c.via_proxy)["jobs"]
        equal([(j["id"], j["type"], j["body"]) for j in found], [(job, CLASS, '{"')], "the tool's search")
        earlier, _ = retry(client), retry(client)
        public, upstream = free_address(), free_address()
        url = f"https://{public}/queue"
        (c.dir / "users").write_text(dashboard.htpasswd("alice", READER))
        dashboard.start(c, "--listen", upstream, "--public-url", url, "--users", c.dir / "users", "--admins=alice")
        dashboard.logged_in(upstream, READER).get("policy?tube=default")  # waits for the first sample
        client.delete(earlier)
        start_nginx(c, public, upstream)
        page.execute_cdp_cmd("Security.setIgnoreCertificateErrors", {"ignore": True})

        log_in(page, f"http://{upstream}/", "alice")
        page.sees("#trouble", "not sent")
        of_search, of_job = a_reader_finds_the_job(page, url, job)
        page.screen(1280, 720)
        log_in(page, of_search, "alice")
        page.sees("#failure-jobs-note", "Search results")
        equal(page.texts("#failure-job-rows b"), ["SendWelcome"], "the jobs of the linked search")
        page.get(of_job)
        page.sees("#job-title", CLASS)
        page.find("#job-retry").click()
        agree(page, "ready in default", f"Job {job}")
        equal(client.reserve(0)[0], job, "the worker's next job")
        page.get(f"{url}/#hook%73")
        page.sees("#tube-figures .retrying", "1")
        page.find("#tube-figures [data-view=workers]").click()
        page.sees("#workers-title", "hooks")
        page.find("#worker-rows button").click()
        page.sees("#job-facts", "Held by client")
        check(c.lines("dashboard", f'user="alice" action=redrive-job job={job}'), "the redrive is not logged")
        (c.dir / "users").write_text("")
        page.sees("#login", "Log in")
        c.kill("dashboard")
        page.find("[name=user]").send_keys("alice", Keys.TAB, dashboard.PASSWORD, Keys.ENTER)
        page.sees("#trouble", "502")
        check("<" not in page.texts("#trouble")[0], "the login shows the source of nginx's error page")


if __name__ == "__main__":
    testing.main([sharing, manual.check_all_run])
