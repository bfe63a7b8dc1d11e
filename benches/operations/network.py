"""Network namespaces that have only loopback."""

import os
import subprocess


class Network:
    """A new namespace, which this thread enters. Sockets, threads and processes stay where they were created."""

    def __init__(self) -> None:
        os.unshare(os.CLONE_NEWNET)
        self.descriptor = os.open("/proc/thread-self/ns/net", os.O_RDONLY)
        subprocess.run(["ip", "link", "set", "lo", "up"], check=True)

    def enter(self) -> None:
        os.setns(self.descriptor, os.CLONE_NEWNET)

    def close(self) -> None:
        os.close(self.descriptor)
