"""A gate before the test host's S3 server, which knows no permissions. It admits requests as AWS's policies would."""

import http.client
import http.server
import threading
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import parse_qs, urlsplit

from bucket import SERVER
from machines import DESK

from support.walk.customer import enter_desk

PORT = 9001
ADDRESS = f"http://{DESK}:{PORT}"
LISTING = {"continuation-token", "delimiter", "encoding-type", "fetch-owner", "list-type", "max-keys", "prefix"}
ON_OBJECTS = {"GET": "s3:GetObject", "HEAD": "s3:GetObject", "PUT": "s3:PutObject", "DELETE": "s3:DeleteObject"}
DENIAL = b"<Error><Code>AccessDenied</Code><Message>Access Denied</Message></Error>"


def permission(method: str, url: str) -> str | None:
    """Returns what a request needs, or None if that is none of these five permissions."""
    parts = urlsplit(url)
    query = set(parse_qs(parts.query, keep_blank_values=True))
    if "/" in parts.path.strip("/"):
        return None if query else ON_OBJECTS.get(method)
    if method == "GET" and query == {"location"}:
        return "s3:GetBucketLocation"
    return "s3:ListBucket" if method in ("GET", "HEAD") and query <= LISTING else None


class BucketPolicy:
    """Listens from its creation until `stop`."""

    def __init__(self) -> None:
        self.granted: set[str] = set()
        self.denied: list[str] = []
        policy = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def answer(self) -> None:
                body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
                if permission(self.command, self.path) in policy.granted:
                    return self.forward(body)
                policy.denied.append(f"{self.command} {self.path}")
                return self.send(403, [("Content-Length", str(len(DENIAL)))], DENIAL)

            def forward(self, body: bytes) -> None:
                server = http.client.HTTPConnection(urlsplit(SERVER).netloc)
                server.request(self.command, self.path, body or None, dict(self.headers))
                response = server.getresponse()
                headers = [header for header in response.getheaders() if header[0] != "Transfer-Encoding"]
                self.send(response.status, headers, response.read())
                server.close()

            def send(self, status: int, headers: list[tuple[str, str]], body: bytes) -> None:
                self.send_response_only(status)
                for header in headers:
                    self.send_header(*header)
                self.end_headers()
                if self.command != "HEAD":
                    self.wfile.write(body)

            do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = answer

        # The threads that this one starts are in its network.
        with ThreadPoolExecutor(1, initializer=enter_desk) as desk:
            self._server = desk.submit(http.server.ThreadingHTTPServer, (DESK, PORT), Handler).result()
            desk.submit(lambda: threading.Thread(target=self._server.serve_forever, daemon=True).start()).result()

    def stop(self) -> None:
        self._server.shutdown()
        self._server.server_close()
