"""Adds images to the archive of the project's image, because the guest has no registry."""

import hashlib
import io
import json
import pathlib
import subprocess
import tarfile

from cbtest import releases

from guest import BUILT

PAUSE = "localhost/pause:1"
CURRENT, LAST = "current", "last"  # tags of the repository `coolbeans`


def _add(archive, name, data):
    entry = tarfile.TarInfo(name)
    entry.size, entry.mode = len(data), 0o755
    archive.addfile(entry, io.BytesIO(data))


def _add_blob(archive, data):
    _add(archive, name := hashlib.sha256(data).hexdigest(), data)
    return name


def _add_image(archive, name, config, layers, files):
    """Adds a layer with {path in the image: file} to these layers. Returns the entry for the manifest."""
    with tarfile.open(fileobj=(content := io.BytesIO()), mode="w") as layer:
        for path, source in files.items():
            _add(layer, path, source.read_bytes())
    digest = _add_blob(archive, content.getvalue())
    config = {**config, "history": None,
              "rootfs": {"type": "layers", "diff_ids": [*config["rootfs"]["diff_ids"], f"sha256:{digest}"]}}
    return {"RepoTags": [name], "Config": _add_blob(archive, json.dumps(config).encode()), "Layers": [*layers, digest]}


def _last_release(net):
    """Its programs, and the two libraries that today's programs contain."""
    programs = releases.programs(net, releases.LAST)
    files = {f"usr/bin/{name}": programs / name for name in releases.PROGRAMS}
    for line in subprocess.check_output(["ldd", programs / "coolbeans-node"], text=True).splitlines():
        if line.split()[0] in ("libraft.so.0", "liblmdb.so.0"):
            files[f"usr/lib/{line.split()[0]}"] = pathlib.Path(line.split()[2])
    return files


def for_kubernetes(net):
    """Returns an archive with coolbeans:CURRENT, coolbeans:LAST, and the image that holds a pod's namespaces."""
    path = net.dir / "images.tar"
    with tarfile.open(BUILT / "image.tar") as source, tarfile.open(path, "w") as archive:
        [current] = json.load(source.extractfile("manifest.json"))
        config = json.load(source.extractfile(current["Config"]))
        for name in current["Config"], *current["Layers"]:
            _add(archive, name, source.extractfile(name).read())
        pause = {"architecture": "amd64", "os": "linux", "rootfs": {"diff_ids": []},
                 "config": {"Entrypoint": ["/busybox", "sleep", str(2**31 - 1)]}}
        _add(archive, "manifest.json", json.dumps([
            {**current, "RepoTags": [f"coolbeans:{CURRENT}"]},
            _add_image(archive, f"coolbeans:{LAST}", config, current["Layers"], _last_release(net)),
            _add_image(archive, PAUSE, pause, [], {"busybox": BUILT / "busybox"})]).encode())
    return path
