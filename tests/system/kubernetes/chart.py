"""Finds helm and the Kubernetes programs, and renders the chart."""

import os
import shutil
import subprocess

import yaml

from cbtest import ROOT, testing
from cbtest.testing import check

CHART = ROOT / "deploy/helm/coolbeans"
NAME = "q-coolbeans"  # of the release `q`
PEER = {"podSelector": {"matchLabels": {"queue": "client"}}}
CLIENTS = "proxy.networkPolicy[0].podSelector.matchLabels.queue=client"
IMAGE = "image.repository=IMAGE"
EVERYTHING = "backup.enabled=true,backup.claimName=backups,serviceMonitor.enabled=true"


def need(program):
    """Puts the programs of scripts/kubernetes-tools on the PATH. Skips the test if this one is missing."""
    os.environ["PATH"] = f"{ROOT}/build/kubernetes/bin:{os.environ['PATH']}"
    if not shutil.which(program):
        testing.skip(f"{program} is missing; see scripts/kubernetes-tools --help")


def template(*settings, release="q", values=f"proxy: {{networkPolicy: [{PEER}]}}"):
    """Runs `helm template`, and returns the CompletedProcess."""
    flags = [f"--set={setting}" for setting in settings]
    return subprocess.run(["helm", "template", release, CHART, "--namespace=queue", "--kube-version=1.29.0",
                           "--values=-", *flags], input=values, capture_output=True, text=True, check=False)


def render(*settings, **how):
    """Returns {(kind, name): object}."""
    done = template(IMAGE, *settings, **how)
    check(done.returncode == 0, done.stderr)
    return {(o["kind"], o["metadata"]["name"]): o for o in yaml.safe_load_all(done.stdout) if o}


def sidecar_example():
    return yaml.safe_load((CHART / "examples/sidecar.yaml").read_text())
