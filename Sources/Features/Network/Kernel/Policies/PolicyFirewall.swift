package import Basics
import Membership
package import NodeKit
package import Platform
package import Rules

/// What the keeper of the NetworkPolicies needs from its machine.
package protocol PolicyFirewall: Sendable {
  /// Whether the cluster had a policy when this node last heard from it; nil if it never has.
  var hasPolicies: Bool? { get throws }
  /// Stores that, so that it outlasts a reboot.
  func note(hasPolicies: Bool) throws
  /// Returns whether the kernel has the table.
  func isLoaded() async throws -> Bool
  /// What has happened to the table since it was loaded; nil if nothing has.
  var damage: TableWatch.Damage? { get }
  /// Grows when the table is damaged.
  var changes: VersionSignal { get }
  /// Returns whether a packet gets through that the table forbids.
  func leaks() async -> Bool
  /// Replaces the table.
  func load(_ table: String) async throws
  /// Deletes the table, if there is one.
  func unload() async throws
  /// Deletes the table and the note, if there is a note.
  func remove() async throws
  /// Returns the pods that have an address, by the ids of their sandboxes.
  /// - Parameter known: those that need not be read again.
  func pods(known: [String: LocalPod]) async throws -> [String: LocalPod]
  /// Ends the connections that an earlier pod had with an address.
  func forgetConnections(of address: Host) async throws
}

/// The firewall of this machine.
package struct KernelPolicyFirewall: PolicyFirewall {
  private let directory: DataDirectory
  private let watch = TableWatch(of: PolicyTable.shortName)

  package init(_ directory: DataDirectory) { self.directory = directory }

  private var note: String { directory.components + "/has-policies" }

  package var hasPolicies: Bool? {
    get throws { try PathReader.text(of: note).flatMap(Bool.init) }
  }

  package func note(hasPolicies: Bool) throws {
    try directory.write(Array("\(hasPolicies)".utf8), to: note)
  }

  package func isLoaded() async throws -> Bool {
    let command = "list chain \(PolicyTable.name) \(PolicyTable.mainChain)"
    // After a flush of the table, the chain has no rule.
    let listing = try await KernelNetwork.listing(ofNft: ["--terse", command])
    return listing?.firstRange(of: "jump received") != nil
  }

  package var damage: TableWatch.Damage? { watch.damage }
  package var changes: VersionSignal { watch.changes }

  package func leaks() async -> Bool { await PolicyProbe.findsLeak() }

  package func load(_ table: String) async throws {
    try await watch.replace { try await KernelNetwork.run("nft", [table]) }
  }

  package func unload() async throws {
    try await KernelNetwork.run(
      "nft", ["table", "delete table"].map { "\($0) \(PolicyTable.name)" })
  }

  package func remove() async throws {
    guard try PathReader.exists(note) else { return }
    try await unload()
    try directory.remove(note)
  }

  package func pods(known: [String: LocalPod]) async throws -> [String: LocalPod] {
    let ids = Set(try await PodAttachment.running().values)
    var pods = known.filter { ids.contains($0.key) }
    // A pod whose file is not whole yet is closed until the next look.
    for attachment in try await PodAttachment.read(ids.subtracting(known.keys)) {
      pods[attachment.containerId] = LocalPod(attachment)
    }
    return pods
  }

  package func forgetConnections(of address: Host) async throws {
    guard let conntrack = LocalMachine.find("conntrack") else { return }
    for side in ["--orig-src", "--reply-src"] {
      // The exit code is 1 if there is none.
      _ = try await LocalMachine.attempt([conntrack, "--delete", side, "\(address)"])
    }
  }

  /// Throws unless a new pod is guarded as the policies say, or closed.
  package func requireGuard() async throws {
    guard let hasPolicies = try hasPolicies else {
      throw Failure("this node has not got the NetworkPolicies yet; see: muster status")
    }
    if hasPolicies, try await !isLoaded() {
      throw Failure("the NetworkPolicies are not in force on this node; see: muster status")
    }
  }
}

extension LocalPod {
  fileprivate init?(_ attachment: PodAttachment) {
    self.init(
      sandbox: attachment.containerId, arguments: attachment.cniArgs ?? [], attachment.result)
  }

  /// - Parameter arguments: the runtime's `CNI_ARGS`, as pairs of a name and a value.
  init?(sandbox: String, arguments: [[String]], _ result: PodAttachment.Result) {
    func value(_ name: String) -> String? { arguments.first { $0.count == 2 && $0[0] == name }?[1] }
    guard let uid = value("K8S_POD_UID"),
      let device = result.interfaces.first(where: { $0.sandbox == nil })?.name
    else { return nil }
    let names = ["K8S_POD_NAMESPACE", "K8S_POD_NAME"].compactMap(value)
    let name = names.count == 2 ? names.joined(separator: "/") : nil
    let addresses = result.ips.compactMap { AddressRange.host(in: $0.address) }
    self.init(sandbox: sandbox, uid: uid, fullName: name, device: device, addresses: addresses)
  }
}
