"""Headless Chromium, and the few things that a person does in it."""

import os
import shutil

from selenium import webdriver
from selenium.webdriver.chrome.service import Service
from selenium.webdriver.common.by import By

from cbtest.testing import check, until

FLAGS = ["--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking",
         "--disable-component-update", "--disable-sync", "--disable-dev-shm-usage", "--no-proxy-server", "--hide-scrollbars",
         "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"]
PATIENCE_S = 60


class Browser(webdriver.Chrome):
    def __init__(self):
        chromium, driver = shutil.which("chromium"), shutil.which("chromedriver")
        check(chromium and driver, "chromium or chromedriver is missing: run scripts/setup")
        options = webdriver.ChromeOptions()
        options.binary_location = chromium
        options.ignore_local_proxy_environment_variables()
        options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
        for flag in FLAGS + (["--no-sandbox"] if os.geteuid() == 0 else []):  # root can't start it otherwise
            options.add_argument(flag)
        super().__init__(service=Service(driver), options=options)
        self.screen(1280, 720)

    def screen(self, width, height, scheme="light"):
        self.execute_cdp_cmd("Emulation.setDeviceMetricsOverride",
                             {"width": width, "height": height, "deviceScaleFactor": 1, "mobile": False})
        self.execute_cdp_cmd("Emulation.setEmulatedMedia", {"features": [{"name": "prefers-color-scheme", "value": scheme}]})

    def send_headers(self, headers):
        """Adds them to every request, as a reverse proxy would."""
        self.execute_cdp_cmd("Network.enable", {})
        self.execute_cdp_cmd("Network.setExtraHTTPHeaders", {"headers": headers})

    def value(self, expression, *arguments):
        return self.execute_script(f"return {expression}", *arguments)

    def texts(self, selector):
        return self.value("[...document.querySelectorAll(arguments[0])].filter(e => e.checkVisibility()).map(e => e.textContent)", selector)

    def sees(self, selector, text):
        until(f"{text!r} in {selector}", PATIENCE_S, lambda: any(text in t for t in self.texts(selector)), every=0.05)

    def find(self, selector):
        self.sees(f"{selector}:not(:disabled)", "")
        return self.find_element(By.CSS_SELECTOR, selector)

    def press(self, *keys):
        webdriver.ActionChains(self).send_keys(*keys).perform()
