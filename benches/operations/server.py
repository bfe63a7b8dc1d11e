"""The replica under test, and the measurement of one step."""

import contextlib
import http.client
import json
import pathlib
import resource
import socket
import time
from collections.abc import Callable
from typing import Any, NamedTuple

from replica import URL, Replica

MEMORY_CAP_MIB = 4096


class Failed(Exception):
    """An operation did not return success."""


class Cost(NamedTuple):
    wall_ms: float
    server_ms: float
    client_ms: float
    size: int

    @property
    def cpu_ms(self) -> float:
        return self.server_ms + self.client_ms


def children_ms() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return (usage.ru_utime + usage.ru_stime) * 1000


class Server(Replica):
    def __init__(self, binary: str, directory: pathlib.Path) -> None:
        super().__init__(binary, directory, MEMORY_CAP_MIB)
        self.directory = directory

    def close(self) -> None:
        self.process.terminate()
        self.watcher.join()

    def call(self, method: str, path: str, body: Any = None, caller: dict[str, str] | None = None) -> Any:
        """Sends an unmeasured request with a caller's headers, or else through the local socket, which has no rate limit."""
        data = None if body is None else json.dumps(body).encode()
        with contextlib.closing(http.client.HTTPConnection(URL.removeprefix("http://"))) as connection:
            if not caller:
                connection.sock = socket.socket(socket.AF_UNIX)
                connection.sock.connect(str(self.directory / "socket"))
            connection.request(method, f"/api/{path}", data, {"Content-Type": "application/json"} | (caller or {}))
            response = connection.getresponse()
            text = response.read()
        if response.status >= 300:
            raise Failed(f"{method} {path}: {response.status} {text[:500].decode()}")
        return json.loads(text or "null")

    def is_busy(self) -> bool:
        """Returns true if a thread is running, or waiting for a processor or the disk."""
        for thread in (self.proc / "task").iterdir():
            try:
                if (thread / "stat").read_text().rpartition(") ")[2][0] in "RD":
                    return True
            except OSError:
                continue  # The thread has exited.
        return False

    def wait_until_idle(self) -> None:
        while True:
            before = self.cpu_ms()
            time.sleep(0.01)
            if self.cpu_ms() - before < 1 and not self.is_busy():
                return

    def measure(self, step: Callable[[], int], client_ms: Callable[[], float] = children_ms) -> Cost:
        """Runs a step that returns its response's size. The work that the server does right afterward counts too."""
        server, client, started = self.cpu_ms(), client_ms(), time.perf_counter()
        size = step()
        wall_ms, client = (time.perf_counter() - started) * 1000, client_ms() - client
        self.wait_until_idle()
        return Cost(wall_ms, self.cpu_ms() - server, client, size)
