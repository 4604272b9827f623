// The routes come from the sources of `API` and its extensions, so a new one is tried without a
// change here. It has to refuse a party, unless that party's list below has it.

import Foundation
import Testing

extension Program {
  @Suite("Who may call which route")
  struct RouteAccessTests {
    /// They say whether the agent lives, or ask for an invitation or an authority's token.
    private static let ofAnyone: Set = [
      "live", "ready", "healthy", "version", "admit", "microK8sHealth", "microK8sJoin",
      "microK8sOldJoin", "microK8sSign", "invitationProof", "challenge",
    ]
    /// Their handlers look at whose key it is, or ask for an invitation.
    private static let ofAnyKey = ofAnyone.union([
      "membershipState", "membership", "succession", "holdings", "inviteLostNode", "program",
      "volumeDigest", "volumeChanges", "serverNotice", "tryEncryptedPort",
    ])
    private static let ofWorker = ofAnyKey.union([
      "status", "nodes", "health", "endpoints", "whatIf", "policy", "datastore", "commands",
      "certificate", "skew", "alerts", "ca", "stops",
      "nodeSettings", "settingFile", "tarball", "policyRules", "ranges", "probePeer", "volumePlace",
      "tool", "comeback", "grants", "withdrawPods", "depart", "keepBackupKey",
    ])

    /// Prints each route that is not refused.
    private static let client = #"""
      import http.client, json, pathlib, re, ssl, sys
      source, address, identity, *allowed = sys.argv[1:]
      files = [path.read_text('utf-8') for path in pathlib.Path(source).rglob('*.swift')]
      declaration = r'(?ms)^(?:\w+ )?(?:enum|extension) API \{$.*?^\}'
      text = ''.join(part for file in files for part in re.findall(declaration, file))
      routes = re.findall(r'static let (\w+) = [^=]*?\(\s*\.(\w+), "(.*?)", \.(\w+)', text)
      assert len(routes) == text.count('static let') > 100
      assert set(allowed) < {route[0] for route in routes}
      tls = ssl._create_unverified_context()
      if identity: tls.load_cert_chain(identity + '/node.crt', identity + '/node.key')
      for name, method, path, access in routes:
          if name in allowed: continue
          server = http.client.HTTPSConnection(address, 25000, context=tls, timeout=60)
          server.request(method, path.replace(':', ''))
          answer = server.getresponse()
          status = answer.status
          # A removed node is told only that.
          if status == 500 and json.load(answer)['code'] == 'departed': status = 403
          server.close()
          if status != (404 if access == 'local' else 403): print(name, status)
      """#

    @Test("A worker, a removed node and a stranger are refused all routes but theirs")
    func refusals() async throws {
      try await withSandbox { sandbox in
        let node = try await sandbox.startNode("n1")
        let worker = try await sandbox.startNode("w1")
        try await node.admit(worker, worker: true)
        let source = ReleaseTests.root.path + "/Sources"
        let identity = worker.data + "-identity"
        try FileManager.default.copyItem(atPath: worker.data + "/identity", toPath: identity)
        func expectOnly(_ allowed: Set<String>, with identity: String, at server: Node) async throws
        {
          let words = ["-c", Self.client, source, server.address, identity] + allowed
          let outcome = try await Tool("python3", words, sandbox.directory).result()
          #expect(
            outcome.code == 0 && outcome.out.isEmpty,
            "\(identity) at \(server.address): \(outcome.out) \(outcome.err)")
        }
        for server in [node, worker] {
          try await expectOnly(Self.ofWorker, with: identity, at: server)
          try await expectOnly(Self.ofAnyone, with: "", at: server)
        }
        try await node.succeed("remove-node", "w1", "--force", "--reason", "stolen")
        try await expectOnly(Self.ofAnyKey, with: identity, at: node)
      }
    }
  }
}
