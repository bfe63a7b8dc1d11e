"""Validates the chart's manifests and values against the API server. No pod runs."""

import json
import unittest

from control_plane import CHART, CommandError, Namespace, api, run, wait_for

URL = {"serverURL": "https://vpn.example.com"}
S3 = {"url": "s3://backups/vpn", "endpoint": "https://minio.example.com", "region": "eu", "existingSecret": "s3"}

VALID = [
    {},
    {"serverURL": "http://192.168.1.100:8080", "replicas": 1, "backup": {"enabled": False}},
    {"serverURL": "http://[fd00::1]:8080/", "relay": {"hosts": ["fd00::2"]}},
    {"serverURL": "https://vpn.example.com:30080", "tls": {"mode": "secret", "secretName": "certificate"},
     "service": {"type": "NodePort"}, "relay": {"service": {"type": "NodePort"}}},
    {"tls": {"mode": "external"}, "service": {"type": "ClusterIP"}, "relay": {"enabled": False},
     "config": {"trusted_proxies": ["10.0.0.0/8"], "derp": {"urls": ["https://relays.example.com/map"]}}},
    {"replicas": 9, "existingSecret": "new", "previousSecret": "old", "bootstrapUntil": "never", "backup": {"s3": S3},
     "image": {"digest": "sha256:" + "a" * 64}, "imagePullSecrets": [{"name": "registry"}],
     "service": {"annotations": {"a": "1"}, "loadBalancerClass": "example.com/lb", "loadBalancerIP": "192.0.2.1"},
     "persistence": {"size": "10Gi", "storageClass": "ssd"}, "serviceMonitor": {"enabled": True, "labels": {"a": "b"}},
     "antiAffinity": "required", "nodeSelector": {"a": "b"}, "tolerations": [{"operator": "Exists"}],
     "nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [
         {"matchExpressions": [{"key": "a", "operator": "Exists"}]}]}},
     "priorityClassName": "high", "resources": {"limits": {"memory": "1Gi"}}, "podLabels": {"a": "1"},
     "podAnnotations": {"a": "1"}, "extraEnv": [{"name": "A", "value": "1"}], "fullnameOverride": "n" * 44,
     "extraVolumes": [{"name": "a", "emptyDir": {}}], "extraVolumeMounts": [{"name": "a", "mountPath": "/a"}]},
    # A parent chart passes on its condition and its global values.
    {"enabled": True, "global": {"a": "b"}},
    # OpenShift assigns the IDs.
    {"podSecurityContext": {"runAsUser": None, "runAsGroup": None, "fsGroup": None}, "resources": None},
]

INVALID = [
    ({"serverURL": ""}, "serverURL is required"),
    ({"serverURL": "vpn.example.com"}, "must have only a scheme, a host"),
    ({"serverURL": "https://vpn.example.com/path"}, "must have only a scheme, a host"),
    ({"serverURL": "https://vpn.example.com:70000"}, "between 1 and 65535"),
    ({"serverURL": "https://192.0.2.1"}, "needs a DNS name"),
    ({"serverURL": "https://vpn.example.com:80"}, "needs for challenges"),
    ({"serverUrl": "https://vpn.example.com"}, "'serverUrl' not allowed"),
    ({"relay": {"service": {"typ": "NodePort"}}}, "'typ' not allowed"),
    ({"replicas": 4}, "/replicas"),
    ({"bootstrapUntil": "tomorrow"}, "/bootstrapUntil"),
    ({"backup": {"interval": "1d"}}, "/backup/interval"),
    ({"backup": {"s3": {"url": "s3://backups"}}}, "backup.s3.existingSecret"),
    ({"backup": {"enabled": False, "s3": S3}}, "need backup.enabled"),
    ({"tls": {"mode": "secret"}}, "must be set together"),
    ({"tls": {"secretName": "certificate"}}, "must be set together"),
    ({"tls": {"mode": "external"}}, "config.trusted_proxies"),
    ({"serverURL": "http://10.0.0.1", "tls": {"mode": "external"}}, "is plain HTTP"),
    ({"relay": {"hosts": ["a", "b"]}}, "2 entries for 3 replicas"),
    ({"relay": {"hosts": ["a:443"]}}, "/relay/hosts/0"),
    ({"relay": {"enabled": False}}, "clients need a relay"),
    ({"service": {"type": "ClusterIP", "loadBalancerIP": "192.0.2.1"}}, "need service.type LoadBalancer"),
    ({"service": {"type": "NodePort"}}, "can't serve the CA"),
    ({"previousSecret": "quorumscale"}, "is also the current Secret"),
    ({"podLabels": {"app.kubernetes.io/name": "other"}}, "podLabels can't set"),
    ({"config": {"oidc": {"client_id": 123456789012345678901}}}, "config.oidc.client_id as the number"),
    ({"config": {"oidc": {"allowed_groups": ["dev", 1.10]}}}, r"config.oidc.allowed_groups\[1\] as the number"),
    ({"config": {"cluster": {"id": 2}}}, "config.cluster.id is managed by the chart"),
    ({"config": {"derp.server.enabled": False}}, "config.derp.server.enabled is managed by the chart"),
]


def setUpModule():
    # Only the fields that the chart uses, so that strict validation rejects any other.
    def fields(**properties):
        return {"type": "object", "properties": properties}

    text = {"type": "string"}
    spec = fields(
        jobLabel=text,
        selector=fields(matchLabels={"type": "object", "additionalProperties": text}),
        endpoints={"type": "array", "items": fields(port=text, interval=text)},
    )
    version = {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": fields(spec=spec)}}
    name = "servicemonitors.monitoring.coreos.com"
    api("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", {
        "metadata": {"name": name},
        "spec": {"group": "monitoring.coreos.com", "scope": "Namespaced", "versions": [version],
                 "names": {"kind": "ServiceMonitor", "plural": "servicemonitors"}},
    })
    wait_for("the API server knows ServiceMonitor", lambda: run("kubectl", "get", name) == "")


class Chart(unittest.TestCase):
    def setUp(self):
        self.namespace = Namespace(self._testMethodName.replace("_", "-"))

    def validate(self, values, **release):
        """Returns the rendered objects by kind and name, as the API server would store them."""
        manifests = self.namespace.helm("template", URL | values, **release)
        flags = ["--dry-run=server", "--validate=strict", "-o", "json", "-f", "-"]
        items = json.loads(self.namespace.kubectl("apply", *flags, stdin=manifests))["items"]
        return {(item["kind"], item["metadata"]["name"]): item for item in items}

    def test_lint(self):
        run("helm", "lint", "--strict", CHART, "-f", "-", stdin=json.dumps(URL))

    def test_valid_values(self):
        for values in VALID:
            with self.subTest(values):
                self.validate(values)
        self.validate({}, release="r" * 53)

    def test_restricted_level_is_checked(self):
        with self.assertRaisesRegex(CommandError, "would violate PodSecurity"):
            self.validate({"securityContext": {"allowPrivilegeEscalation": True}})

    def test_invalid_values(self):
        for values, message in INVALID:
            with self.subTest(values), self.assertRaisesRegex(CommandError, message):
                self.namespace.helm("template", URL | values)

    def test_relay_addresses(self):
        annotations = {"service": {"annotations": {"address": "{ordinal} {host}"}}}
        cases = [
            ({}, {}, "relay-2.vpn.example.com", 8443, 3478),
            ({"serverURL": "http://10.0.0.1"}, {}, "10.0.0.1", 8445, 3480),
            ({}, {"hosts": ["shared.example.com"]}, "shared.example.com", 8445, 3480),
            ({}, {"hosts": ["a", "b", "c"], "port": 443}, "c", 443, 3478),
        ]
        for values, relay, host, port, stun_port in cases:
            objects = self.validate(values | {"relay": relay | annotations})
            service = objects["Service", "quorumscale-relay-2"]
            self.assertEqual(service["metadata"]["annotations"]["address"], f"2 {host}")
            self.assertEqual([port["port"] for port in service["spec"]["ports"]], [port, stun_port])
            config = objects["ConfigMap", "quorumscale"]["data"]["quorumscale-2.yaml"]
            for line in [f"hostname: {host}", f"advertise_port: {port}", f"advertise_stun_port: {stun_port}"]:
                self.assertIn(f" {line}\n", config)

    def test_upgrade_keeps_generated_values(self):
        def generated():
            return [self.namespace.get(path)["data"] for path in ["secrets/quorumscale", "configmaps/quorumscale-membership"]]

        notes = self.namespace.helm("install", URL)
        self.assertIn("relay-2.vpn.example.com (TCP 8443, UDP 3478): quorumscale-relay-2", notes)
        wait_for("Pod Security admits the pods", lambda: len(self.namespace.get("pods")["items"]) == 3)
        secret, membership = generated()
        self.assertNotEqual(secret["cluster-secret"], secret["backup-key"])
        self.assertIn("bootstrap-until", membership)
        self.namespace.helm("upgrade", URL | {"config": {"log": {"level": "debug"}}})
        self.assertEqual(generated(), [secret, membership])

        self.namespace.kubectl("delete", "secret", "quorumscale")
        with self.assertRaisesRegex(CommandError, "a new secret can't decrypt the volume"):
            self.namespace.helm("upgrade", URL)

    def test_template_with_own_secret_is_stable(self):
        values = URL | {"existingSecret": "own", "bootstrapUntil": "2027-01-31T12:00:00Z"}
        manifests = self.namespace.helm("template", values)
        self.assertEqual(self.namespace.helm("template", values), manifests)
        self.assertNotIn("kind: Secret", manifests)

    def test_template_cannot_replace_generated_secret(self):
        def apply():
            secret = self.namespace.helm("template", URL, "--show-only", "templates/secret.yaml")
            self.namespace.kubectl("apply", "-f", "-", stdin=secret)

        apply()
        with self.assertRaisesRegex(CommandError, "immutable"):
            apply()


if __name__ == "__main__":
    unittest.main()
