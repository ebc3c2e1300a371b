"""Headless Chromium for the tests of the status page, through chromedriver's WebDriver protocol."""
import base64
import json
import os
import re
import shutil
import subprocess
import tempfile
import urllib.request

FLAGS = ["--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking",
         "--disable-component-update", "--disable-sync", "--hide-scrollbars"]
direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))


class Browser:
    def __enter__(self):
        self.profile = tempfile.TemporaryDirectory(ignore_cleanup_errors=True)
        self.driver = subprocess.Popen(["chromedriver", "--port=0"], stdout=subprocess.PIPE, text=True)
        try:
            port = next(m[1] for line in self.driver.stdout if (m := re.search(r"successfully on port (\d+)", line)))
            self.url = f"http://127.0.0.1:{port}/session"
            flags = FLAGS + [f"--user-data-dir={self.profile.name}"] + ["--no-sandbox"] * (os.geteuid() == 0)
            options = {"goog:chromeOptions": {"binary": shutil.which("chromium"), "args": flags},
                       "goog:loggingPrefs": {"browser": "ALL"}}
            self.url += "/" + self.call("", {"capabilities": {"alwaysMatch": options}})["sessionId"]
        except BaseException:
            self.driver.kill()
            raise
        return self

    def __exit__(self, *error):
        try:
            self.call("", method="DELETE")
        finally:
            self.driver.kill()
            self.driver.wait()
            self.profile.cleanup()

    def call(self, path, body=None, method=None):
        data = None if body is None else json.dumps(body).encode()
        with direct.open(urllib.request.Request(self.url + path, data, method=method), timeout=180) as answer:
            return json.load(answer)["value"]

    def open(self, url):
        self.call("/url", {"url": url})

    def evaluate(self, expression, *args):
        return self.call("/execute/sync", {"script": "return " + expression, "args": args})

    def texts(self, selector):
        return self.evaluate("[...document.querySelectorAll(arguments[0])].map(node => node.textContent)", selector)

    def errors(self):
        return [line["message"] for line in self.call("/se/log", {"type": "browser"}) if line["level"] == "SEVERE"]

    def resize(self, width, height):
        metrics = {"width": width, "height": height, "deviceScaleFactor": 1, "mobile": False}
        self.call("/goog/cdp/execute", {"cmd": "Emulation.setDeviceMetricsOverride", "params": metrics})

    def screenshot(self, path):
        with open(path, "wb") as file:
            file.write(base64.b64decode(self.call("/screenshot")))
