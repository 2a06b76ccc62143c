#!/usr/bin/env python3
"""Composer installs and updates the package as the guide says. It stays offline, so a stub stands for Laravel."""
# runs: docs/applications/laravel.md#install:1
# runs: deploy/laravel/README.md#coolbeans-for-laravel

import json
import os
import pathlib
import subprocess
import tempfile

from cbtest import ROOT, manual, testing
from cbtest.testing import equal

LARAVEL = {"type": "package", "package": {"name": "laravel/framework", "version": "12.0.0", "type": "metapackage"}}
FLAGS = "DISABLE_NETWORK", "NO_INTERACTION", "NO_AUDIT", "ALLOW_SUPERUSER", "ROOT_VERSION"


def installs_and_updates(options):
    commands = manual.block("docs/applications/laravel.md#install").text
    equal(manual.block("deploy/laravel/README.md#coolbeans-for-laravel").text, commands, "the package's README")
    with tempfile.TemporaryDirectory(dir=options.work) as folder:
        app = pathlib.Path(folder)
        env = {**os.environ, "COMPOSER_HOME": f"{app}/home", "GIT_CEILING_DIRECTORIES": str(app.parent),
               "SOURCE": ROOT, **{f"COMPOSER_{flag}": "1" for flag in FLAGS}}

        def run(script):
            subprocess.run(["bash", "-ec", script], cwd=app, env=env, check=True)

        repositories = {"packagist.org": False, "laravel": LARAVEL}
        (app / "composer.json").write_text(json.dumps({"repositories": repositories}, indent=4))
        run(commands.replace("../coolbeans", '"$SOURCE"'))
        manifest = app / "packages/coolbeans/composer.json"
        newer = manifest.read_text().replace('"psr-4": {', r'"psr-4": {"Newer\\": "src/",')
        manifest.write_text(newer)
        (manifest.parent / "src/Added.php").write_text("<?php namespace Newer; class Added {}")
        run("composer update coolbeans/laravel")
        run(r"""php -r 'require "vendor/autoload.php"; new Newer\Added;
                        exit(class_exists("Coolbeans\Laravel\BulkFailed") ? 0 : 1);'""")


if __name__ == "__main__":
    testing.main([installs_and_updates, manual.check_all_run])
