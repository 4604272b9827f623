"""Calls of the API servers, with the administrator's certificate."""
import base64
import http.client
import json
import re
import ssl

PORT = 6443
# What a call raises if the server cannot be reached or its answer is cut off.
LOST = (OSError, http.client.HTTPException, ValueError)


class API:
    def __init__(self, kubeconfig, folder):
        """Takes the certificates from the output of `muster config`."""
        def field(name):
            return base64.b64decode(re.search(rf"{name}: (\S+)", kubeconfig)[1]).decode()

        client = folder / "client.pem"
        client.touch(0o600)
        client.write_text(field("client-certificate-data") + "\n" + field("client-key-data"))
        self.context = ssl.create_default_context(cadata=field("certificate-authority-data"))
        self.context.load_cert_chain(client)

    def connect(self, address, timeout):
        return http.client.HTTPSConnection(address, PORT, timeout=timeout, context=self.context)

    def is_ready(self, address):
        connection = self.connect(address, timeout=5)
        try:
            return call(connection, "GET", "/readyz")[0] == 200
        except (OSError, http.client.HTTPException):
            return False
        finally:
            connection.close()


def call(connection, method, path, body=None):
    """Returns the status and the decoded answer."""
    text = None if body is None else json.dumps(body)
    connection.request(method, path, text, {"Content-Type": "application/json"})
    answer = connection.getresponse()
    content = answer.read()
    return answer.status, json.loads(content) if content.startswith(b"{") else {}
