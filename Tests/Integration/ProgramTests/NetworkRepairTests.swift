// One agent keeps a real network, on a machine whose `ip` prints notices and crashes.

import Foundation
import Testing

extension ProgramInTrouble {
  @Suite("Repairs of the pods' network", .needsRoot, .needsUnshare("--net", "--mount", "true"))
  struct NetworkRepairTests {
    @Test("The network is repaired, and a failed reading moves neither the tunnel nor DNS")
    func noisyTools() async throws {
      try await withSandbox { sandbox in
        let directory = sandbox.directory.path
        let machine = try MusterProcess(
          [directory], in: sandbox.directory, launcher: ["/usr/bin/unshare", "--net", "--mount"],
          program: URL(fileURLWithPath: Sandbox.componentFixtures + "/noisy-machine"))
        defer { machine.end() }
        try await eventually("the machine is ready") { access(directory + "/ready", F_OK) == 0 }
        let inside = ["/usr/bin/nsenter", "--target", "\(machine.id)", "--net", "--mount"]
        func holds(_ script: String) -> Bool { succeeds(inside + ["sh", "-ec", script]) }
        let node = sandbox.addNode("n1", (address: "10.0.0.1", launcher: inside))
        let founded = try await MusterProcess(
          ["init", "--from", directory + "/bin"] + node.arguments.dropFirst(),
          in: sandbox.directory,
          launcher: inside
        ).result()
        try #require(founded.code == 0, "\(founded)")
        let hasRoute = "ip route show 10.244.0.0/16 | grep ."
        let dnsFiles = "grep -rl '^ *bind 10.244' \(node.data)/components"
        try await node.start()
        try await eventually("there is a network", within: .seconds(120)) {
          holds(hasRoute) && holds(dnsFiles)
        }

        #expect(holds("ip link set muster0 alias first; ip route flush 10.244.0.0/16"))
        try await eventually("the route is back", within: .seconds(120)) { holds(hasRoute) }

        _ = try await node.stop()
        #expect(holds("touch \(directory)/blind; rm $(\(dnsFiles))"))
        try await node.start()
        try await node.waitUntil("kubernetes", "status", says: "ip: out of memory")
        try await eventually("DNS has its address") { holds(dnsFiles) }
        #expect(holds("ip link show muster0 | grep first"))

        #expect(holds("ip link set muster0 type vxlan local 10.0.0.9; rm \(directory)/blind"))
        try await eventually("a tunnel with a wrong source is replaced", within: .seconds(120)) {
          holds("ip -oneline link show muster0 | grep -v first")
        }
      }
    }
  }
}
