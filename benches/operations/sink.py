"""Servers that accept everything, in place of the receivers of webhooks, the audit log and email."""

import http.server
import socketserver
import threading


class Http(http.server.BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.send_response(200)
        self.send_header("Content-Length", "0")
        self.end_headers()

    do_PUT = do_POST

    def log_message(self, format: str, *args: object) -> None:
        pass


class Smtp(socketserver.StreamRequestHandler):
    def handle(self) -> None:
        self.wfile.write(b"220 sink\r\n")
        for line in self.rfile:
            if line.startswith(b"DATA"):
                self.wfile.write(b"354 continue\r\n")
                any(it == b".\r\n" for it in self.rfile)
            self.wfile.write(b"250 ok\r\n")


def start(handler: type[socketserver.BaseRequestHandler]) -> int:
    """Returns the server's port."""
    server = socketserver.ThreadingTCPServer(("127.0.0.1", 0), handler)
    server.daemon_threads = True
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return server.server_address[1]
