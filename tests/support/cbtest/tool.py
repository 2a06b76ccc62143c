"""Runs the `coolbeans` tool."""

import contextlib
import json
import os
import pty
import subprocess

from cbtest.testing import check


class Tool:
    """`flags` are added to every command. The tool uses no installed identity unless `env` names one."""

    def __init__(self, options, *flags, env=None, cwd=None):
        self.bin, self.flags, self.cwd = options.bin, flags, cwd
        self.env = {"COOLBEANS_IDENTITY": "none", **(env or {})}

    def using(self, *flags, **env):
        """Returns a copy with more flags and environment variables."""
        return Tool(self, *self.flags, *flags, env={**self.env, **env}, cwd=self.cwd)

    def _command(self, words, host, prefix):
        words = list(map(str, words))
        end = words.index("--") if "--" in words else len(words)
        words[end:end] = map(str, self.flags)
        return [*(host.enter if host else ()), *prefix, str(self.bin / "coolbeans"), *words]

    def _environment(self, identity):
        env = {**os.environ, **self.env, **({} if identity is None else {"COOLBEANS_IDENTITY": identity})}
        return {key: str(value) for key, value in env.items()}

    def __call__(self, *words, code=0, feed=b"", binary=False, identity=None, host=None, prefix=(), timeout=120):
        """Runs a command and checks its exit status against `code`: a number, a tuple, or None for any.

        Returns a CompletedProcess. Its stdout is text unless `binary` is set, and its `output` is both streams.
        """
        done = subprocess.run(self._command(words, host, prefix), input=feed, capture_output=True, cwd=self.cwd,
                              env=self._environment(identity), timeout=timeout, check=False)
        text, done.stderr = done.stdout.decode(errors="replace"), done.stderr.decode(errors="replace")
        done.stdout, done.output = done.stdout if binary else text, text + done.stderr
        expected = code is None or done.returncode in (code if isinstance(code, tuple) else (code,))
        check(expected and "Sanitizer" not in done.stderr,
              f"{' '.join(done.args)}: exit {done.returncode}, expected {code}\n{text[:2000]}{done.stderr}")
        return done

    def text(self, *words, **how):
        return self(*words, **how).stdout

    def json(self, *words, **how):
        return json.loads(self(*words, "--json", binary=True, **how).stdout.decode("ascii"))

    def refuses(self, reason, *words, code=1, **how):
        """Checks that the command fails and prints `reason` on stderr."""
        done = self(*words, code=code, **how)
        check(reason in done.stderr, f"{words} printed {done.stderr!r}, not {reason!r}")
        return done

    @contextlib.contextmanager
    def running(self, *words, stdin=subprocess.DEVNULL, identity=None, host=None, prefix=()):
        """Yields the running process, with text pipes. It is killed at the end of the block."""
        with subprocess.Popen(self._command(words, host, prefix), stdin=stdin, stdout=subprocess.PIPE,
                              stderr=subprocess.PIPE, text=True, cwd=self.cwd,
                              env=self._environment(identity)) as process:
            try:
                yield process
            finally:
                process.kill()

    @contextlib.contextmanager
    def asking(self, question, *words):
        """Runs a command until it prints the question. Yields the process, and a function that answers yes."""
        keyboard, terminal = pty.openpty()
        try:
            with self.running(*words, stdin=terminal) as process:
                check(any(question in line for line in process.stderr), f"the tool did not print {question!r}")
                yield process, lambda: os.write(keyboard, b"y\n")
        finally:
            os.close(keyboard)
            os.close(terminal)

    @contextlib.contextmanager
    def dashboard(self):
        with self.running("dashboard") as process:
            url = process.stdout.readline().strip()
            check(url, url or process.stderr.read())
            yield url
