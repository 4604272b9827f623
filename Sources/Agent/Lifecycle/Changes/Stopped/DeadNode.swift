// What a new cluster takes from the disk of a dead node besides the history: the node's name, the
// Kubernetes CA, the files of settings and a signature, which proves the succession to workers.

import Basics
import Membership
import NIOPosix
package import NodeKit
package import Platform
import Transport

/// The data directory of a dead node whose log seeds a new cluster.
struct DeadNode {
  let directory: DataDirectory
  /// Nil if `node.json` is missing or damaged.
  let name: String?
  /// Nil if the key is missing or damaged.
  let identity: NodeIdentity?

  /// The node's name in messages.
  var displayName: String { name ?? directory.path }

  /// Returns nil if `origin` is neither a data directory nor the log in one.
  init?(of origin: String) {
    let given = DataDirectory(origin).path
    let isLog = given == "log" || given.hasSuffix("/log")
    let directory = DataDirectory(isLog ? FileSystem.parent(of: given) : given)
    guard directory.exists(directory.log) else { return nil }
    self.directory = directory
    // A dead node's files may be damaged. `reportTakeover` warns of a missing key.
    name = (try? NodeFile.load(directory))?.name
    identity = try? NodeIdentity.load(from: directory.identity)
  }

  /// Returns the Kubernetes CA with its key.
  /// - Throws: an error if it is missing or unusable.
  func ca() throws -> KubernetesCA {
    try KubernetesCA.load(from: directory.kubernetes)
  }

  /// The operator's files that a new node does not have, by name.
  var operatorFiles: [String] {
    let names = [
      "agent.yaml", "hooks.d", "bundle", "args", "fence", "images", "metrics-token", "backup.key",
    ]
    return names.filter { directory.hasContent("\(directory.path)/\($0)") }
  }
}

extension ClusterSeeder {
  /// Reports what happens to everything except the history, before anything is written.
  /// - Returns: the old cluster's Kubernetes CA if the new one takes it over.
  func reportTakeover(_ dead: DeadNode?, _ report: (String) -> Void) -> KubernetesCA? {
    let target = directory.kubernetes
    var ca: KubernetesCA?
    var problem = "only a data dir holds it, not an exported file or a log"
    // A CA in the directory of a node that never started was put there by the operator.
    let isFromOperator =
      directory.exists(target + "/ca.crt") && !directory.exists(directory.nodeFile)
    if let dead, !isFromOperator {
      do {
        ca = try dead.ca()
      } catch {
        problem = "\(error)"
      }
    }
    if ca != nil {
      report(
        "take over the Kubernetes CA of \(dead?.displayName ?? ""): what trusts it will trust this "
          + "cluster")
    } else if isFromOperator {
      report("keep the Kubernetes CA in \(target)")
    } else if directory.exists(target + "/ca.crt") {
      report(
        "warning: the Kubernetes CA of the old cluster was not found (\(problem)), and the one in "
          + "\(target) remains. Unless it is the same, what trusts the old one will refuse this "
          + "cluster. To keep the old one, first copy its ca.crt and ca.key there")
    } else {
      report(
        "warning: the Kubernetes CA of the old cluster was not found (\(problem)), so the agent "
          + "will create a new one. Kubeconfigs, kubelets and API servers that trust the old one "
          + "will refuse this cluster. To keep the old one, first copy kubernetes/ca.crt and "
          + "kubernetes/ca.key of an old server to \(target)")
    }
    if directory.exists(directory.nodeFile) {
      report(
        "note: this node's own cluster ends. Its log and objects"
          + (ca == nil ? "" : ", and its Kubernetes CA with the key,")
          + " move to \(directory.retiredData)")
    }
    if dead?.identity == nil {
      report(
        "note: workers of the old cluster cannot verify this one, because no key of its control "
          + "plane was found. On each of them, run muster leave --local, then muster join")
    }
    if let dead, !dead.operatorFiles.isEmpty {
      let names = dead.operatorFiles
      let paths = names.map { shellQuoted("\(dead.directory.path)/\($0)") }
      report(
        "note: \(joinedList(names, "and")) of \(dead.displayName) "
          + "\(names.count == 1 ? "is" : "are") not "
          + "taken over. To have \(names.count == 1 ? "it" : "them") here, before the agent "
          + "starts: cp -a \(paths.joined(separator: " ")) \(shellQuoted(directory.path))/")
    }
    return ca
  }

  /// Copies the files of the old cluster's settings, without which its Secrets cannot be read.
  /// Each is named after its content, so none replaces another.
  /// - Parameter needed: those that the settings name now. Earlier keys are copied too.
  func takeOverSettingFiles(
    from sourcePath: String?, needed: Set<Basics.Digest>, _ report: (String) -> Void
  ) throws(Failure) {
    if let sourcePath {
      let names = try PathReader.names(in: sourcePath).filter { Basics.Digest($0) != nil }
      for name in names where !directory.exists("\(directory.settingFiles)/\(name)") {
        guard let bytes = try directory.read("\(sourcePath)/\(name)") else { continue }
        try directory.write(bytes, to: "\(directory.settingFiles)/\(name)")
      }
      if !names.isEmpty { report("take over the files of its settings, and its keys for Secrets") }
    }
    let missing = needed.filter { !directory.exists("\(directory.settingFiles)/\($0)") }
    guard !missing.isEmpty else { return }
    report(
      "warning: the settings name files that were not found, and Kubernetes does not start "
        + "without them. Copy the directory kubernetes/files of an old server to "
        + "\(directory.kubernetes)")
  }

  /// Returns the old cluster's control-plane nodes that still answer.
  package static func answeringNodes(among machines: [Succession.FormerMember])
    async throws(Failure) -> [String]
  {
    let identity: NodeIdentity
    do { identity = try NodeIdentity.generate() } catch {
      throw .cannot("look for the nodes of the old cluster", error)
    }
    let client = ClusterClient(identity: identity, group: MultiThreadedEventLoopGroup.singleton)
    let names = await withTaskGroup(of: String?.self) { group in
      for machine in machines where machine.isControlPlane {
        guard let address = Address(machine.address), let key = Digest(machine.key) else {
          continue
        }
        group.addTask { await client.isRunning(key, at: address) ? machine.name : nil }
      }
      return await group.reduce(into: [String]()) { if let name = $1 { $0.append(name) } }
    }
    await client.shutdown()
    return names.sorted()
  }
}
