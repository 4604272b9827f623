import Foundation
import Testing

extension Program {
  @Suite("config show")
  struct ConfigShowTests {
    @Test("Each value has its origin, with and without an agent, and edits wait for a restart")
    func origins() async throws {
      try await withSandbox { sandbox in
        let node = sandbox.addNode("n1")
        let file = sandbox.folder.path + "/a.yaml"
        func write(_ text: String) throws {
          try text.write(toFile: file, atomically: true, encoding: .utf8)
        }
        func expect(_ lines: [String], _ flags: String...) async throws {
          let text = try await node.run(["config", "show"] + flags).out.replacing(/\ +/, with: " ")
          for line in lines { #expect(text.contains("\n" + line)) }
        }
        try write("name: file\nhook-timeout: 9s\nfailure-domain: file\nclusterport: 1\n")
        node.flags = [
          "--config", file, "--no-proxy", "--datastore-port", "19002", "--peer", "a=127.0.0.8",
          "--peer", "b=127.0.0.9",
        ]
        node.environment = ["MUSTER_NAME": "variable", "MUSTER_FAILURE_DOMAIN": "rack"]
        try await node.start()
        try await expect([
          "name flag n1", "no-proxy flag true", "datastore-port flag 19002",
          "peer flag a=127.0.0.8,b=127.0.0.9", "failure-domain MUSTER_FAILURE_DOMAIN rack",
          "hook-timeout a.yaml:2 9s", "cluster-port default 25000", "unknown key: \(file):4:",
        ])
        #expect(try await node.succeed("config").contains("client-key-data"))
        try write("cluster-port: many\n")
        try await expect(["after a restart: the agent fails: \(file):1:"])
        try write("hook-timeout: 8s\nkubernetes: bin\n")
        try await expect(["hook-timeout a.yaml:2 9s", "after a restart: hook-timeout is 8s"])
        try await expect(["kubernetes a.yaml:2 \(sandbox.folder.path)/bin"], "--config", file)
        node.kill()
        try await expect(["name recorded n1", "datastore-port recorded 19002"])
      }
    }
  }
}
