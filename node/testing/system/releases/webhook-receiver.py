#!/usr/bin/env python3
"""Prints the body of each POST request on a line of its own: webhook-receiver.py ADDRESS PORT."""

import sys
from http.server import BaseHTTPRequestHandler
from socketserver import TCPServer


class Handler(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        print(self.rfile.read(int(self.headers["Content-Length"])).decode().strip(), flush=True)
        self.send_response(204)
        self.end_headers()


# Webhooks of mounts that start together arrive at once.
TCPServer.request_queue_size = 64
TCPServer((sys.argv[1], int(sys.argv[2])), Handler).serve_forever()
