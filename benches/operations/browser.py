"""Opens console pages in Chromium, through the W3C WebDriver protocol."""

import json
import pathlib
import subprocess
import time
import urllib.error
import urllib.request
from typing import Any

from replica import URL
from server import Failed

DRIVER_PORT = 9515
HEADLESS_SHELL = "/usr/lib/chromium/chromium-headless-shell"
# Counts the requests in flight, except for the stream of changes, which stays open.
TRACK_REQUESTS = """
  performance.setResourceTimingBufferSize(10000);
  window.inFlight = 0;
  const { fetch } = window;
  window.fetch = async (...request) => {
    window.inFlight += 1;
    try {
      const response = await fetch(...request);
      if (!response.headers.get("content-type")?.includes("event-stream")) await response.clone().arrayBuffer();
      if (response.status >= 400) window.refused = `${response.status} for ${response.url}`;
      return response;
    } finally {
      window.inFlight -= 1;
    }
  };"""
WAIT_UNTIL_LOADED = """
  const isLoaded = () => !window.inFlight && !document.querySelector(".loading") && document.querySelector("main h1");
  // One response can lead to the next request.
  for (let quiet = 0; quiet < 3; quiet = isLoaded() ? quiet + 1 : 0) await new Promise(requestAnimationFrame);
  const calls = performance.getEntriesByType("resource").filter(({ name }) => name.includes("/api/"));
  // Whether a page has already reloaded its data depends on timing, so each URL counts once.
  const sizes = new Map(calls.map(({ name, decodedBodySize }) => [name, decodedBodySize]));
  return { size: sizes.values().reduce((sum, size) => sum + size, 0), refused: window.refused };"""


class Browser:
    def __init__(self, directory: pathlib.Path) -> None:
        self.driver = subprocess.Popen(["chromedriver", f"--port={DRIVER_PORT}"], stdout=subprocess.DEVNULL)
        self.session, self.loaded_ms = f"http://127.0.0.1:{DRIVER_PORT}/session", 0.0
        arguments = ["--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage", "--window-size=1280,800", f"--user-data-dir={directory}"]
        options = {"browserName": "chrome-headless-shell", "goog:chromeOptions": {"args": arguments, "binary": HEADLESS_SHELL}}
        while True:
            try:
                self.session += "/" + self.command("", {"capabilities": {"alwaysMatch": options}})["sessionId"]
                break
            except urllib.error.URLError:
                if self.driver.poll() is not None:
                    raise
                time.sleep(0.1)
        self.devtools("Page.addScriptToEvaluateOnNewDocument", source=TRACK_REQUESTS)

    def close(self) -> None:
        # Killing the driver first would leave the browser running.
        urllib.request.urlopen(urllib.request.Request(self.session, method="DELETE")).close()
        self.driver.kill()
        self.driver.wait()

    def command(self, path: str, body: dict[str, Any]) -> Any:
        try:
            with urllib.request.urlopen(self.session + path, json.dumps(body).encode()) as response:
                return json.load(response)["value"]
        except urllib.error.HTTPError as error:
            raise Failed(json.load(error)["value"]["message"]) from error

    def devtools(self, command: str, **parameters: Any) -> Any:
        return self.command("/goog/cdp/execute", {"cmd": command, "params": parameters})

    def prepare(self, cookies: str) -> None:
        """Signs in with a session's cookies, on a blank page of the server's origin so that the same process opens the next one."""
        self.leave()
        for name, value in (it.split("=", 1) for it in cookies.split("; ")):
            self.devtools("Network.setCookie", name=name, value=value, url=URL, path="/")

    def open(self, fragment: str) -> int:
        """Loads the console at a page, and returns the size of the API's responses."""
        self.command("/url", {"url": f"{URL}/console/{fragment}"})
        loaded = self.command("/execute/sync", {"script": WAIT_UNTIL_LOADED, "args": []})
        if loaded.get("refused"):
            raise Failed(loaded["refused"])
        return loaded["size"]

    def leave(self) -> None:
        """Closes the page, which would otherwise reload after each change."""
        self.command("/url", {"url": f"{URL}/health"})

    def script_ms(self) -> float:
        """Returns the CPU time of the pages' processes so far."""
        pending, total = [self.driver.pid], 0.0
        while pending:
            process = pathlib.Path(f"/proc/{pending.pop()}")
            try:
                pending += [int(pid) for it in process.glob("task/*/children") for pid in it.read_text().split()]
                if "--type=renderer" in (process / "cmdline").read_text():
                    total += int((process / "schedstat").read_text().split()[0]) / 1e6
            except OSError:
                continue  # The process has exited.
        return total
