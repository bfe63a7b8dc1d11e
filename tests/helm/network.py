"""A stand-in for the pod network, the cluster's DNS, kube-proxy and a cloud's load balancers.

The test's own network namespace is the router between the pods and the clients. It has no route out.
"""

import itertools
from pathlib import Path

from control_plane import WORK, api, run

NODE_IP = "10.244.0.1"
CLIENT_IP = "10.9.0.2"


class Network:
    def __init__(self):
        # The pods' /etc.
        self.etc = WORK / "etc"
        (self.etc / "quorumscale").mkdir(parents=True)
        (self.etc / "nsswitch.conf").write_text("hosts: files\n")
        self._numbers = itertools.count(2)
        self._load_balancers = {}
        self._rules = None

        run("mount", "-t", "tmpfs", "tmpfs", "/run")
        self._public_hosts = WORK / "hosts"
        self._public_hosts.write_text("127.0.0.1 localhost\n")
        run("mount", "--bind", self._public_hosts, "/etc/hosts")
        Path("/proc/sys/net/ipv4/ip_forward").write_text("1")
        for bridge, address in [("pods", NODE_IP), ("internet", "10.9.0.1")]:
            run("ip", "link", "add", bridge, "address", "02:00:00:00:00:01", "type", "bridge")
            run("ip", "address", "add", f"{address}/24", "dev", bridge)
            run("ip", "link", "set", bridge, "up")
        # Lets local programs reach the load balancers.
        run("ip", "route", "add", "10.10.0.0/24", "dev", "internet")
        # Like kube-proxy, reject connections to a Service that has no endpoints.
        run("iptables", "-A", "FORWARD", "-d", "10.10.0.0/24", "-j", "REJECT")
        self.clients = self._attach("clients", "internet", CLIENT_IP)

    def add_pod(self):
        """Returns the name of a new network namespace and its address, which no earlier pod had."""
        number = next(self._numbers)
        address = f"10.244.0.{number}"
        return self._attach(f"pod{number}", "pods", address), address

    def _attach(self, name, bridge, address):
        run("ip", "netns", "add", name)
        run("ip", "link", "add", name, "type", "veth", "peer", "name", "eth0", "netns", name)
        run("ip", "link", "set", name, "master", bridge, "up")
        gateway = address.rsplit(".", 1)[0] + ".1"
        setup = f"link set lo up\naddress add {address}/24 dev eth0\nlink set eth0 up\nroute add default via {gateway}\n"
        run("ip", "-n", name, "-batch", "-", stdin=setup)
        return name

    def load_balancer(self, service):
        """Returns the external address of a Service."""
        return self._load_balancers.setdefault(service, f"10.10.0.{len(self._load_balancers) + 1}")

    def add_record(self, name, address):
        """Adds a name that the clients and the CA can resolve."""
        with self._public_hosts.open("a") as hosts:
            hosts.write(f"{address} {name}\n")

    def sync(self, namespace):
        """Updates the pods' names and the Services' forwarding rules from the EndpointSlices."""
        slices = api("GET", f"/apis/discovery.k8s.io/v1/namespaces/{namespace.name}/endpointslices")["items"]
        hosts = ["127.0.0.1 localhost"]
        # Without any rule, the kernel would stop translating the packets of open connections.
        rules = ["-d 10.10.0.254 -j DNAT --to-destination 10.10.0.254"]
        for service in namespace.get("services")["items"]:
            name, spec = service["metadata"]["name"], service["spec"]
            endpoints = [
                (endpoint, {port["name"]: port["port"] for port in item["ports"] or []})
                for item in slices
                if item["metadata"]["labels"]["kubernetes.io/service-name"] == name
                for endpoint in item.get("endpoints") or []
                if endpoint["conditions"]["ready"]
            ]
            if spec["clusterIP"] == "None":
                hosts += [f"{e['addresses'][0]} {e['hostname']}.{name}.{namespace.name}.svc" for e, _ in endpoints]
            elif spec["type"] != "ClusterIP":
                rules += self._forwarding(name, spec, endpoints)
        replace(self.etc / "hosts", "\n".join(hosts).encode() + b"\n", 0o644)
        if rules != self._rules:
            lines = [f"-A {chain} {rule}" for chain in ("PREROUTING", "OUTPUT") for rule in rules]
            run("iptables-restore", stdin="\n".join(["*nat", *lines, "COMMIT", ""]))
            self._rules = rules

    def _forwarding(self, name, spec, endpoints):
        for port in spec["ports"]:
            is_node_port = spec["type"] == "NodePort"
            address, number = (NODE_IP, port["nodePort"]) if is_node_port else (self.load_balancer(name), port["port"])
            for index, (endpoint, ports) in enumerate(endpoints):
                yield (
                    f"-d {address} -p {port['protocol'].lower()} --dport {number} "
                    f"-m statistic --mode random --probability {1 / (len(endpoints) - index)} "
                    f"-j DNAT --to-destination {endpoint['addresses'][0]}:{ports[port['name']]}"
                )


def replace(path, content, mode):
    """Writes a file atomically."""
    new = path.with_name(f".{path.name}")
    new.write_bytes(content)
    new.chmod(mode)
    new.rename(path)
