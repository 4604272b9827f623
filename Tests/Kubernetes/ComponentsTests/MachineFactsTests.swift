import Membership
import Testing

@testable import Kubernetes

@Suite struct MachineFactsTests {
  private func facts(_ files: [String: String]) -> MachineFacts {
    var facts = MachineFacts()
    facts.read { files[$0] ?? "" }
    return facts
  }

  @Test(
    "Only systemd-resolved is bypassed, and only for its loopback names",
    arguments: [("127.0.0.53", ["git.example", "me"]), ("10.0.0.53", [])])
  func resolved(server: String, names: [String]) {
    let found = facts([
      "/etc/resolv.conf": "nameserver \(server)\n",
      "/run/systemd/resolve/resolv.conf": "nameserver 10.0.0.53\n",
      "/etc/hosts": "127.0.1.1\tGit.example } # old\n\n::1 localhost me\n10.0.0.7 nas\n",
    ])
    #expect(found.privateNames == names)
  }
}
