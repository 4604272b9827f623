import Basics
import FeatureKit
import Platform
import Projections

/// Reports the file servers whose volumes hang or fail in this node's pods. Kubernetes calls such
/// a pod ready, while it waits in a read or write.
struct NetworkMountKeeper: Keeper {
  /// These ask their server for the free space, and let a process that waits for it be killed. FUSE
  /// does not, so each look would leave a process behind.
  private static let types: Set<Substring> = ["nfs", "nfs4", "cifs", "smb3", "ceph"]
  /// The volume was unmounted meanwhile, or the server answers and admits only the pod's user.
  private static let harmlessErrors = [": No such file or directory", ": Permission denied"]

  let condition: ConditionID = "network-mounts"
  let duty = "look at the pods' network volumes"

  func pass(_ pass: inout KeeperPass) async throws {
    pass.again(after: .seconds(60))
    let table = try await LocalMachine.text(of: "/proc/self/mounts") ?? ""
    for (server, paths) in Self.podMounts(in: table).sorted(by: { $0.key < $1.key }) {
      guard let problem = await Self.problem(at: paths) else { continue }
      let node = pass.node
      pass.report(
        Alert(
          condition, of: node,
          text: "pods on \(node) cannot use a volume of the file server \(server): \(problem)",
          fix: "bring back \(server) and its exports, or the way to it from \(node)"))
    }
  }

  /// Returns the mount points of the pods' network volumes, by their servers.
  private static func podMounts(in table: String) -> [String: [String]] {
    var mounts: [String: [String]] = [:]
    for line in table.split(separator: "\n") {
      let fields = line.split(separator: " ")
      guard fields.count > 2, types.contains(fields[2]),
        fields[1].firstRange(of: "/volumes/kubernetes.io~") != nil
      else { continue }
      // A source is like `nas:/srv/shared` or `//nas/shared`.
      let start = fields[0].split(separator: "/").first ?? ""
      let server = start.hasSuffix(":") ? start.dropLast() : start
      mounts[String(server), default: []].append(String(fields[1]).replacing("\\040", with: " "))
    }
    return mounts
  }

  /// Returns why one of the mounts does not work; nil if all do.
  private static func problem(at paths: [String]) async -> String? {
    let words = ["stat", "--file-system", "--format=%b", "--"] + paths
    let output = await LocalMachine.outcome(of: words, .init())
    if output.ending == .timedOut { return "it does not answer in time" }
    let errors = output.errorLines.filter { $0.hasPrefix("stat: ") }
    guard output.code != 0 else { return nil }
    guard !errors.isEmpty else { return output.summary }
    return errors.first { !harmlessErrors.contains(where: $0.hasSuffix) }.map(String.init)
  }
}
