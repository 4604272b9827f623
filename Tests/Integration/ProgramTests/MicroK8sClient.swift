// A client that joins like a MicroK8s worker. It sends the requests of `microk8s join HOST/TOKEN/
// CHECK --worker` in the same order, over TLS 1.2 without a client certificate, from its own
// address. If it is refused, it prints MicroK8s's message and exits with MicroK8s's code.

import Foundation
import Testing

struct MicroK8sClient {
  let name: String
  let address: String
  /// Contains ca.crt, kubelet.crt and .key, proxy.crt and .key, and reply.json after a join.
  let directory: URL

  init(_ name: String, _ sandbox: Sandbox) throws {
    self.name = name
    address = Sandbox.makeAddress()
    directory = sandbox.directory.appendingPathComponent(name)
    try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
  }

  private static let program = """
    import hashlib, http.client, json, ssl, subprocess, sys
    own, name, connection, signer, folder = sys.argv[1:6]
    place, token, check = connection.split('/')
    host, port = place.split(':')
    def post(host, path, body, check=None):
        context = ssl._create_unverified_context()
        context.maximum_version = ssl.TLSVersion.TLSv1_2
        server = http.client.HTTPSConnection(
            host, int(port), context=context, source_address=(own, 0), timeout=40)
        server.connect()
        if check:
            seen = hashlib.sha256(server.sock.getpeercert(True)).hexdigest()
            if not seen.startswith(check):
                print('Joining cluster failed. Could not verify the identity of ' + host)
                sys.exit(4)
        headers = {'Content-type': 'application/json', 'Accept': 'application/json'}
        server.request('POST', path, json.dumps(body), headers)
        answer = server.getresponse()
        kind = answer.getheader('Content-Type')
        return answer.status, json.loads(answer.read()), kind
    print('Contacting cluster at ' + host)
    status, reply, kind = post(host, '/cluster/api/v2.0/join', {
        'token': token, 'hostname': name, 'port': '25000',
        'worker': json.loads(sys.argv[6]), 'can_handle_x509_auth': True,
        'can_handle_custom_etcd': True}, check)
    if status != 200:
        print('Connection failed. {} ({}).'.format(reply['error'], status))
        sys.exit(6)
    assert kind.startswith('text/plain'), kind
    if reply['ca_key'] is not None:
        print('Joining process failed.')
        sys.exit(1)
    for field in ['ca', 'kubelet_args', 'hostname_override', 'callback_token', 'apiport']:
        assert isinstance(reply[field], str) and reply[field], field
    assert reply['kubelet_args'].endswith('\\n') and reply['service_account_key'] == ''
    json.dump(reply, open(folder + '/reply.json', 'w'))
    open(folder + '/ca.crt', 'w').write(reply['ca'])
    def certificate(kind, subject, names):
        key, request = folder + '/' + kind + '.key', folder + '/' + kind + '.csr'
        subprocess.check_call(['openssl', 'genrsa', '-out', key, '2048'],
            stderr=subprocess.DEVNULL)
        subprocess.check_call(['openssl', 'req', '-new', '-sha256', '-key', key, '-out', request,
            '-subj', subject] + names)
        status, signed, _ = post(signer, '/cluster/api/v1.0/sign-cert', {
            'token': token + '-' + kind, 'request': open(request).read()})
        if status != 200:
            print('Failed to sign {} certificate ({}). {}'.format(kind, status, signed['error']))
            sys.exit(1)
        open(folder + '/' + kind + '.crt', 'w').write(signed['certificate'])
    certificate('proxy', '/CN=system:kube-proxy', [])
    certificate('kubelet', '/CN=system:node:{}/O=system:nodes'.format(name.lower()), ['-addext',
        'subjectAltName=DNS:{},IP:{},IP:192.0.2.77,IP:{}'.format(name, own, host)])
    print('Successfully joined the cluster.')
    """

  /// Joins with a connection string.
  /// - Parameters:
  ///   - signer: the address of the node that signs the certificates; nil for the string's node.
  ///   - worker: the value of the request's field `worker`, as JSON.
  func join(
    _ connection: String, signer: String? = nil, worker: String = "\"as-worker\""
  ) async throws -> Program.CommandResult {
    let host = String(connection.prefix { $0 != ":" })
    return try await Tool(
      "python3",
      ["-c", Self.program, address, name, connection, signer ?? host, directory.path, worker],
      directory
    ).result()
  }

  /// Returns curl's arguments to authenticate with one of the certificates.
  func credentials(_ kind: String) -> [String] {
    [
      "--cacert", directory.path + "/ca.crt", "--cert", directory.path + "/\(kind).crt", "--key",
      directory.path + "/\(kind).key",
    ]
  }

  /// Sends a request with curl.
  /// - Returns: the HTTP status code, and the body without its trailing newline.
  func post(
    _ path: String, to node: Node, _ body: String, from: String? = nil, method: String = "POST"
  ) async throws -> (code: Int, body: String) {
    let file = directory.appendingPathComponent(UUID().uuidString)
    try body.write(to: file, atomically: true, encoding: .utf8)
    let outcome = try await Tool(
      "curl",
      [
        "-sk", "-m", "40", "-w", "%{http_code}", "-X", method, "--interface", from ?? address,
        "-H", "Content-type: application/json", "--data-binary", "@" + file.path,
        "https://\(node.address):25000\(path)",
      ], directory
    ).result()
    let code = try #require(Int(outcome.out.suffix(3)), "\(outcome)")
    return (code, String(outcome.out.dropLast(3).drop { $0.isNewline }.trimmed))
  }

  /// Returns a certificate request in PEM, with a new key.
  func certificateRequest(_ subject: String, key: [String] = ["rsa:2048"], _ more: String...)
    async throws
    -> String
  {
    let file = directory.path + "/other.csr"
    let result = try await Tool(
      "openssl",
      ["req", "-new", "-nodes", "-newkey"] + key + ["-subj", subject, "-out", file]
        + ["-keyout", directory.path + "/other.key"] + more, directory
    ).result()
    try #require(result.code == 0, "\(result)")
    return try String(contentsOfFile: file, encoding: .utf8)
  }

  /// Returns a JSON object with string values.
  static func json(_ fields: [String: String]) throws -> String {
    String(decoding: try JSONEncoder().encode(fields), as: UTF8.self)
  }
}

extension StringProtocol {
  fileprivate var trimmed: String {
    var text = String(self)
    while text.last?.isNewline == true { text.removeLast() }
    return text
  }
}
