"""Runs a pod's container as a process, with the pod's command, environment, volumes and security context.

The process has its own network, mount and PID namespaces. Its root file system is the host's /usr with the server in
/usr/local/bin.
"""

import base64
import os
import re
import shlex
import subprocess
from pathlib import Path

from control_plane import WORK, run
from network import NODE_IP, replace

IMAGE = WORK / "image"


class Container:
    def __init__(self, namespace, pod, network):
        self.namespace, self.pod, self.network = namespace, pod, network
        [self.spec] = pod["spec"]["containers"]
        self.context = pod["spec"]["securityContext"]
        self.directory = WORK / "pods" / pod["metadata"]["uid"]
        self.directory.mkdir(parents=True)
        self.log = self.directory / "log"
        self.log.touch()
        self.netns, self.ip = network.add_pod()
        for sysctl in self.context.get("sysctls", []):
            path = "/proc/sys/" + sysctl["name"].replace(".", "/")
            run("nsenter", f"--net=/run/netns/{self.netns}", "sh", "-c", f"echo {sysctl['value']} >{path}")
        self.volumes = {volume["name"]: self._create_volume(volume) for volume in pod["spec"]["volumes"]}
        self.update_volumes()
        self.process = None

    def _create_volume(self, volume):
        path = self.directory / "volumes" / volume["name"]
        if claim := volume.get("persistentVolumeClaim"):
            path = WORK / "claims" / self.namespace.get(f"persistentvolumeclaims/{claim['claimName']}")["metadata"]["uid"]
        path.mkdir(parents=True, exist_ok=True)
        # As with a real volume, root owns the directory, and fsGroup grants access to it.
        os.chown(path, 0, self.context["fsGroup"])
        path.chmod(0o2775)
        return path

    def update_volumes(self):
        for volume in self.pod["spec"]["volumes"]:
            if source := volume.get("configMap"):
                data = self._config_map(source["name"])
            elif source := volume.get("secret"):
                data = self._secret(source["secretName"])
            else:
                continue
            for item in source.get("items") or [{"key": key, "path": key} for key in data]:
                replace(self.volumes[volume["name"]] / item["path"], data[item["key"]].encode(), source["defaultMode"])

    def _config_map(self, name):
        return self.namespace.get(f"configmaps/{name}")["data"]

    def _secret(self, name):
        data = self.namespace.get(f"secrets/{name}")["data"]
        return {key: base64.b64decode(value).decode() for key, value in data.items()}

    def _environment(self):
        fields = {"metadata.name": self.pod["metadata"]["name"], "status.hostIP": NODE_IP}
        env = {"PATH": "/usr/local/bin:/usr/bin:/bin", "QUORUMSCALE_IN_CONTAINER": "true"}
        for variable in self.spec.get("env", []):
            name, source = variable["name"], variable.get("valueFrom", {})
            if ref := source.get("fieldRef"):
                env[name] = fields[ref["fieldPath"]]
            elif ref := source.get("secretKeyRef"):
                env[name] = self._secret(ref["name"])[ref["key"]]
            elif ref := source.get("configMapKeyRef"):
                data = self._config_map(ref["name"])
                if ref["key"] in data or not ref.get("optional"):
                    env[name] = data[ref["key"]]
            else:
                env[name] = re.sub(r"\$\((\w+)\)", lambda match: env[match[1]], variable["value"])
        return env

    def start(self):
        security = self.spec["securityContext"]
        assert security["readOnlyRootFilesystem"] and security["capabilities"] == {"drop": ["ALL"]}, security
        self._as_user = [
            "setpriv", f"--reuid={self.context['runAsUser']}", f"--regid={self.context['runAsGroup']}",
            f"--groups={self.context['fsGroup']}", "--no-new-privs", "--bounding-set=-all", "--inh-caps=-all",
            "env", "-i", *(f"{name}={value}" for name, value in self._environment().items()),
        ]
        root = self.directory / "root"
        mounts = [("/usr", "/usr", True), (IMAGE, "/usr/local/bin", True), (self.network.etc, "/etc", True)]
        mounts += [("/dev", "/dev", False)]
        mounts += [(self.volumes[m["name"]], m["mountPath"], m.get("readOnly")) for m in self.spec["volumeMounts"]]
        script = [["mkdir", "-p", f"{root}/proc"], ["mount", "--bind", root, root]]
        for name in ["bin", "sbin", "lib", "lib64"]:
            if Path("/", name).is_symlink():
                script += [["ln", "-sfn", os.readlink(f"/{name}"), root / name]]
            elif Path("/", name).exists():
                mounts.append((f"/{name}", f"/{name}", True))
        for source, target, read_only in mounts:
            script += [["mkdir", "-p", f"{root}{target}"]]
            script += [["mount", "--bind", "-o", "ro" if read_only else "rw", source, f"{root}{target}"]]
        script += [["mount", "-t", "proc", "proc", root / "proc"], ["mount", "-o", "remount,bind,ro", root]]
        script += [["exec", "chroot", root, *self._as_user, *self.spec["command"]]]
        text = "\n".join(shlex.join(map(str, line)) for line in script)
        namespaces = ["nsenter", f"--net=/run/netns/{self.netns}", "unshare", "--mount", "--pid", "--fork"]
        with self.log.open("a") as log:
            self.process = subprocess.Popen([*namespaces, "sh", "-ec", text], stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def _pid(self):
        return int(run("pgrep", "-P", self.process.pid))

    def exec_command(self, *command):
        """Returns a command line that runs `command` in the container, like "kubectl exec"."""
        return ["nsenter", "-t", str(self._pid()), "--mount", "--net", "--pid", "--root", "--wd", *self._as_user, *command]

    def exec(self, *command):
        return run(*self.exec_command(*command))

    def signal(self, number):
        os.kill(self._pid(), number)
