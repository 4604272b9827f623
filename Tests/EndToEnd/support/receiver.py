"""A receiver of muster's messages and pings on the test host."""

import http.server
import json
import socketserver
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from machines import DESK

from support.walk.customer import enter_desk
from support.walk.laws import Message

PORT = 2587
# The words after `muster set` that name this receiver.
SETTINGS = f"notify.to=http://{DESK}:{PORT}/messages notify.ping=http://{DESK}:{PORT}/ping"


class Receiver:
    """Listens from its creation until `stop`. It leaves out the test messages of `muster set`."""

    def __init__(self) -> None:
        self.messages: list[Message] = []
        self.pings: list[float] = []
        messages, pings = self.messages, self.pings

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self) -> None:
                pings.append(time.monotonic())
                self.accept()

            def do_POST(self) -> None:
                sent = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
                if sent["state"] != "test":
                    text = sent["message"].replace(f"Sent by {sent['sender']}.", "")
                    messages.append(Message(time.monotonic(), sent["state"], sent["title"], text))
                self.accept()

            def accept(self) -> None:
                self.send_response_only(204)
                self.end_headers()

        # A socket stays in the network in which it was made.
        with ThreadPoolExecutor(1, initializer=enter_desk) as desk:
            self._server = desk.submit(socketserver.ThreadingTCPServer, (DESK, PORT), Handler, False).result()
        self._server.allow_reuse_address = True
        self._server.daemon_threads = True
        self._server.server_bind()
        self._server.server_activate()
        threading.Thread(target=self._server.serve_forever, daemon=True).start()

    def stop(self) -> None:
        self._server.shutdown()
        self._server.server_close()
