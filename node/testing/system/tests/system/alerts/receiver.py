"""Receives alerts by HTTP on port 8099 and by mail on port 2587: receiver.py ADDRESS CERTIFICATE KEY.

Prints each as a line of JSON. Mail needs STARTTLS and a login, and the mailbox "gone" is rejected.
HTTP paths that contain "broken" get status 400.
"""

import json
import ssl
import sys
import time
from email import message_from_bytes, policy
from http.server import BaseHTTPRequestHandler
from socketserver import TCPServer

from aiosmtpd.controller import Controller
from aiosmtpd.smtp import SMTP, AuthResult, Envelope, LoginPassword, Session


def report(**fields: object) -> None:
    sys.stdout.write(json.dumps({"time_ms": time.time_ns() // 1_000_000, **fields}) + "\n")
    sys.stdout.flush()


class HttpHandler(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
        report(method=self.command, path=self.path, body=json.loads(body) if body.startswith("{") else body)
        self.send_response(400 if "broken" in self.path else 204)
        self.end_headers()

    def do_GET(self) -> None:
        self.do_POST()

    def log_message(self, format: str, *args: object) -> None:
        pass


class MailHandler:
    async def handle_RCPT(self, _server: SMTP, _session: Session, envelope: Envelope, to: str, _options: object) -> str:
        if to.startswith("gone@"):
            return "550 no such mailbox"
        envelope.rcpt_tos.append(to)
        return "250 OK"

    async def handle_DATA(self, _server: SMTP, _session: Session, envelope: Envelope) -> str:
        mail = message_from_bytes(envelope.original_content, policy=policy.default)
        report(path="mail", to=envelope.rcpt_tos, headers=dict(mail.items()), body=mail.get_content())
        return "250 OK"


def authenticate(_server: SMTP, _session: Session, _envelope: Envelope, _name: str, login: LoginPassword) -> AuthResult:
    return AuthResult(success=login == (b"radio@example.org", b"SECRET/1"), handled=False)


address, certificate, key = sys.argv[1:]
tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
tls.load_cert_chain(certificate, key)
options = {"tls_context": tls, "require_starttls": True, "auth_required": True, "authenticator": authenticate}
Controller(MailHandler(), address, 2587, server_hostname="mail", ready_timeout=60, **options).start()
TCPServer.request_queue_size = 64
server = TCPServer((address, 8099), HttpHandler)
report(path="ready")
server.serve_forever()
