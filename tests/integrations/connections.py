"""Runs every kind of outgoing connection through every network condition.

Each kind calls its own port. It passes if a request arrives there, by the expected route and after TLS."""

import contextlib
import select
import socket
import struct
import sys
import threading
from pathlib import Path

from server import CONFIG, certify, eventually, replica, shell

HOST, GOOD, OTHER, OTHER_V6 = "service.example.com", "10.9.0.1", "10.9.0.2", "2001:db8::2"
PROXY, DEAD_PROXY = f"{GOOD}:3128", f"http://{GOOD}:1"
MAIL = f"settings set smtp.host {HOST} smtp.port PORT smtp.security tls smtp.from vpn@example.com"
DNS = "dns https enable --force --domain net.example.com --dns-zone example.com --dns-provider"
S3 = "cluster.backup.s3"

KINDS = {
    "ACME": "",
    "STS": "settings set recordings.s3.url s3://casts recordings.s3.endpoint URL recordings.s3.use_role true",
    "PostgreSQL": "import headscale --dry-run --headscale-config headscale.yaml",
    "webhook": "webhooks create --url URL --events userCreated; webhooks test 1",
    "log stream": "audit stream set-splunk --url URL/services/collector/event --token-file secret; users create alice",
    "S3": f"settings set {S3}.url s3://backups {S3}.endpoint URL {S3}.access_key_id id {S3}.secret_access_key secret"
    " cluster.backup.key KEY",
    "OIDC": "settings set oidc.issuer URL oidc.client_id id oidc.client_secret secret",
    "relay map": "settings set derp.urls URL",
    "DNS API": f"{DNS} powerdns --dns-credential server_url=URL --dns-credential api_token=@secret",
    "DNS update": f"{DNS} rfc2136 --dns-credential server={HOST}:PORT --dns-credential key_name=k --dns-credential key=@secret",
    "SMTP": f"{MAIL}; users invite bob --email bob@example.com",
    "STARTTLS": f"{MAIL.replace(' tls', ' starttls')}; users invite carol --email carol@example.com",
    "SMTP token": "settings set smtp.username vpn smtp.oauth.token_url URL smtp.oauth.client_id id smtp.oauth.client_secret secret",
}
PORTS = {kind: 9000 + n for n, kind in enumerate(KINDS)}
HTTP = set(KINDS) - {"PostgreSQL", "DNS update", "SMTP", "STARTTLS"}

# The host's first address, the firewall's rule for it, the environment, and the expected HTTP route.
CONDITIONS = {
    "one address": (GOOD, "", {}, "direct"),
    "first address is silent": (OTHER, "DROP", {}, "direct"),
    "first address refuses": (OTHER, "REJECT", {}, "direct"),
    "IPv6 is silent": (OTHER_V6, "", {}, "direct"),
    "HTTP proxy": (GOOD, "", {"HTTPS_PROXY": f"http://{PROXY}"}, "proxied"),
    "lowercase, no scheme": (GOOD, "", {"https_proxy": PROXY}, "proxied"),
    "proxy's first address is silent": (OTHER, "DROP", {"HTTPS_PROXY": f"{HOST}:3128"}, "proxied"),
    "SOCKS proxy": (GOOD, "", {"ALL_PROXY": f"socks5h://{PROXY}"}, "proxied"),
    "proxy only for plain HTTP": (GOOD, "", {"HTTP_PROXY": DEAD_PROXY}, "direct"),
    "exception": (GOOD, "", {"HTTPS_PROXY": DEAD_PROXY, "NO_PROXY": "a.test, *.example.com"}, "direct"),
    "unknown CA": (GOOD, "", {"SSL_CERT_FILE": "/dev/null"}, "refused"),
}
tls, seen = certify(f"DNS:{HOST}"), {}


def listen(port, handle):
    listener = socket.create_server((GOOD, port))

    def run(stream, peer):
        with stream, contextlib.suppress(OSError):
            handle(stream, peer[0])

    def accept():
        while True:
            threading.Thread(target=run, args=listener.accept(), daemon=True).start()

    threading.Thread(target=accept, daemon=True).start()


def service(kind, stream, peer):
    results = seen
    if kind == "PostgreSQL":
        stream.recv(8)
        stream.send(b"S")
    if kind == "STARTTLS":
        for reply in [b"220 ready", b"250-hello\r\n250 STARTTLS"]:
            stream.send(reply + b"\r\n")
            stream.recv(4096)
        stream.send(b"220 go on\r\n")
    try:
        stream = stream if kind == "DNS update" else tls.wrap_socket(stream, server_side=True)
    except OSError:
        results.setdefault(kind, "refused")
        return
    if kind == "SMTP":
        stream.send(b"220 ready\r\n")
    if stream.recv(65536):
        results[kind] = "proxied" if peer == "127.0.0.9" else "direct"
    if kind == "STARTTLS":
        stream.send(b"250-hello\r\n250 AUTH XOAUTH2\r\n")
        stream.recv(4096)
    stream.send(b"HTTP/1.1 403 Forbidden\r\ncontent-length: 0\r\n\r\n")


def proxy(client, _):
    request = client.recv(4096)
    if request[:1] == b"\5":
        client.send(b"\5\0")
        (port,) = struct.unpack("!H", client.recv(4096)[-2:])
        client.send(b"\5\0\0\1" + bytes(6))
    else:
        port = int(request.split()[1].rpartition(b":")[2] or 0) if request.startswith(b"CONNECT") else 1
        client.send(b"HTTP/1.1 200 OK\r\n\r\n")
    with socket.create_connection((GOOD, port), source_address=("127.0.0.9", 0)) as target:
        while data := (ready := select.select([client, target], [], [])[0][0]).recv(65536):
            (target if ready is client else client).sendall(data)


def check(first, rule, environment, route):
    """Returns the kinds that misbehave."""
    global seen
    seen = {}
    Path("hosts").write_text(f"{first} {HOST}\n{GOOD} {HOST}\n")
    assert socket.getaddrinfo(HOST, 1)[0][4][0] == first
    shell(f"iptables -w -F; iptables -w -A INPUT -p tcp -d {OTHER} -j {rule or 'ACCEPT'}")
    url = {kind: f"https://{HOST}:{port}" for kind, port in PORTS.items()}
    role = {"AWS_ROLE_ARN": "arn:aws:iam::1:role/a", "AWS_WEB_IDENTITY_TOKEN_FILE": "secret", "AWS_ENDPOINT_URL_STS": url["STS"]}
    config = CONFIG.replace("http://127.0.0.1", "https://vpn.example.com")
    config += f"tls_letsencrypt_hostname: vpn.example.com\nacme_url: {url['ACME']}\n"
    with replica({"SSL_CERT_FILE": "ca.pem", "AWS_EC2_METADATA_DISABLED": "true", **role, **environment}, config) as cli:
        key = cli("generate secret").strip()

        def trigger(kind):
            lines = KINDS[kind].replace("URL", url[kind]).replace("PORT", str(PORTS[kind])).replace("KEY", key)
            outputs = [cli(line) for line in lines.split(";") if line]
            if kind == "STS":
                shell("curl -so /dev/null --noproxy '*' --unix-socket socket http://a/api/v1/session-recording/recordings")
            return outputs

        outputs = dict(zip(KINDS, map(trigger, KINDS)))
        if route == "refused":
            # The token is requested only once the mail server is trusted.
            seen.setdefault("SMTP token", "refused")
        eventually(lambda: len(seen) == len(KINDS), 15)
    affected = set(KINDS) - {"DNS update"} if route == "refused" else HTTP
    return {kind: (seen.get(kind), outputs[kind]) for kind in KINDS if seen.get(kind) != (route if kind in affected else "direct")}


Path("secret").write_text("c2VjcmV0")
Path("noise.key").write_text("privkey:" + "11" * 32)
Path("headscale.yaml").write_text(f"""
server_url: https://hs.example.com
noise: {{private_key_path: noise.key}}
prefixes: {{v4: 100.64.0.0/10}}
dns: {{base_domain: tail.example.com}}
database: {{type: postgres, postgres: {{host: {HOST}, port: {PORTS["PostgreSQL"]}, name: a, user: a, ssl: verify-full}}}}
""")
shell(f"""ip link set lo up; for ip in {GOOD} {OTHER} {OTHER_V6}; do ip addr add $ip dev lo; done
    ip6tables -w -A INPUT -d {OTHER_V6} -j DROP; touch hosts; mount --bind hosts /etc/hosts""")
listen(3128, proxy)
for kind, port in PORTS.items():
    listen(port, lambda stream, peer, kind=kind: service(kind, stream, peer))
for name, condition in CONDITIONS.items():
    if failures := check(*condition):
        sys.exit(f"FAILED: {name}: {failures}")
    print(f"ok: {name} ({len(KINDS)} kinds)", flush=True)
