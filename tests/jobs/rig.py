"""What the tests of this folder share. Importing it makes tests/e2e/lib importable."""

import contextlib
import json
import pathlib
import subprocess
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "e2e"))

from lib.testing import check

# Markup, terminal escapes of 7 and 8 bits, a change of direction, no UTF-8; and how a person is to see them.
NASTY = "<script>document.title='x'</script><img src=x>\x1b[31m\x9b\u202e é".encode() + b"\xff\0"
NASTY_SHOWN = r"<script>document.title='x'</script><img src=x>\x1b[31m\xc2\x9b\xe2\x80\xae é\xff\x00"


class Tool:
    """`coolbeans`, always told where the test's own cluster is."""

    def __init__(self, options, *where):
        self.program, self.where = options.bin / "coolbeans", where

    def line(self, command, *words):
        return [self.program, command, *map(str, (*self.where, *words))]

    def run(self, *words, code=0, stdin=b""):
        done = subprocess.run(self.line(*words), input=stdin, capture_output=True, timeout=120, check=False)
        check(done.returncode == code, f"{words}: exit {done.returncode}\n{done.stdout[:2000]}\n{done.stderr.decode()}")
        return done

    def text(self, *words, **how):
        return self.run(*words, **how).stdout.decode()

    def json(self, *words, **how):
        return json.loads(self.run(*words, "--json", **how).stdout.decode("ascii"))

    def refuses(self, code, reason, *words, **how):
        said = self.run(*words, code=code, **how).stderr.decode()
        check(reason in said and "Sanitizer" not in said, f"{words} said {said!r}, not {reason!r}")

    @contextlib.contextmanager
    def running(self, *words, stdin=subprocess.DEVNULL):
        with subprocess.Popen(self.line(*words), stdin=stdin, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as process:
            try:
                yield process
            finally:
                process.kill()

    @contextlib.contextmanager
    def dashboard(self):
        with self.running("dashboard") as process:
            url = process.stdout.readline().strip()
            check(url, url or process.stderr.read())
            yield url


def fill(client, tubes, each, body=b"x"):
    """Puts `each` jobs into each of the tubes, many at a time."""
    put = b"put 1000 0 60 %d\r\n%s\r\n" % (len(body), body)
    commands = [command for tube in tubes for command in [f"use {tube}\r\n".encode()] + [put] * each]
    for at in range(0, len(commands), 1000):
        batch = commands[at:at + 1000]
        client.send(b"".join(batch))
        for _ in batch:
            client.reply(r"USING \S+|INSERTED \d+")
