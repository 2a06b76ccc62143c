"""Starts a shared dashboard, and sends it requests as its page does."""

import http.client
import json
import socket
import subprocess
import urllib.parse

from cbtest.testing import check, equal, until

PASSWORD = "correct horse ü"
PUBLIC_URL = "https://ops.invalid/queue"


def htpasswd(*names, password=PASSWORD):
    """Returns the text of a file for --users, with bcrypt as `htpasswd -B` writes it."""
    script = "echo password_hash($argv[1], PASSWORD_BCRYPT, ['cost' => 5]);"
    hashed = subprocess.run(["php", "-r", script, password], capture_output=True, text=True, check=True).stdout
    return "".join(f"{name}:{hashed}\n" for name in names)


def start(c, *args, identity="none", name="dashboard"):
    before = len(c.lines(name, "dashboard.ready"))
    c.spawn(name, "coolbeans", "dashboard", c.via_proxy, *args, env={"COOLBEANS_IDENTITY": identity})
    until("the dashboard is ready", 60, lambda: len(c.lines(name, "dashboard.ready")) > before or not c.is_alive(name))
    check(c.is_alive(name), c.log(name))


class Visitor:
    """A header's value may be None to leave it out, or a list to repeat it."""

    def __init__(self, address, headers=None):
        self.address, self.headers = address, {"X-Coolbeans-Page": "1", **(headers or {})}

    def send(self, method, path, body=b"", headers=None):
        """Returns the connection, without waiting for the response."""
        is_unix = self.address.startswith("unix:")
        connection = http.client.HTTPConnection("localhost" if is_unix else self.address, timeout=60)
        if is_unix:
            connection.sock = socket.socket(socket.AF_UNIX)
            connection.sock.connect(self.address.removeprefix("unix:"))
        connection.putrequest(method, f"/{path}")
        for name, values in {"Content-Length": len(body), **self.headers, **(headers or {})}.items():
            for value in values if isinstance(values, list) else [] if values is None else [values]:
                connection.putheader(name, value)
        connection.endheaders(body)
        return connection

    def status(self, *request, **how):
        return self.send(*request, **how).getresponse().status

    def get(self, path):
        response = self.send("GET", path).getresponse()
        body = response.read()
        equal(response.status, 200, f"the status of {path} ({body[:200]})")
        return json.loads(body)

    def log_in(self, user, password=PASSWORD):
        """Returns the status."""
        response = self.send("POST", "login", json.dumps({"user": user, "password": password}).encode()).getresponse()
        self.headers["Cookie"] = response.getheader("Set-Cookie", "").split(";")[0]
        return response.status


def call(url, method, route, status=200, **query):
    """Requests a route below the URL that `tool.dashboard()` yields. Returns the JSON, or the text of an error."""
    parts = urllib.parse.urlsplit(url)
    path = f"{parts.path[1:]}{route}?{urllib.parse.urlencode(query, quote_via=urllib.parse.quote)}"
    response = Visitor(parts.netloc).send(method, path).getresponse()
    body = response.read().decode()
    equal(response.status, status, f"the status of {route} {query} ({body[:200]})")
    return json.loads(body) if status == 200 else body


def logged_in(address, user):
    visitor = Visitor(address)
    until(f"{user} logs in", 60, lambda: visitor.log_in(user) == 204, every=0.2)
    return visitor
