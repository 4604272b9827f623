// Stops components that have outlived their supervisor.

package import Logging
import Membership
package import NodeKit
import Platform

extension Supervisor {
  /// Stops components and deletes their credentials, unless they are those of `node`.
  /// - Throws: if it is not known which components run. Nothing is changed then.
  package static func clear(
    _ directory: DataDirectory, keeping node: ComponentNode?, logger: Logger
  ) async throws {
    guard node != nil || directory.exists(directory.components) else { return }
    let launcher = SystemLauncher(directory)
    let foreign = try launcher.running().filter { process in
      guard let node else { return true }
      return !ComponentNode.isSameMember(process.scope, node.scope)
        || !process.component.belongs(to: node.role)
    }
    await launcher.stopAll(foreign, hasDatastore: false)
    do { try forgetEarlierScope(in: directory, keeping: node, logger: logger) } catch {
      // A node that runs components has its supervisor do that, once it can read the records.
      logger.warning("\(error)")
      if node == nil { removeAllFiles(in: directory, logger: logger) }
    }
  }

  /// Deletes the credentials and the settings of another cluster or role than that of `node`.
  /// - Throws: if the records cannot be read. Nothing is deleted then.
  static func forgetEarlierScope(
    in directory: DataDirectory, keeping node: ComponentNode?, logger: Logger
  ) throws(Failure) {
    var records = try ComponentRecords.load(directory)
    guard node == nil || records.scope != node?.scope else { return }
    if ComponentNode.isSameMember(records.scope, node?.scope) {
      do { try removeFilesOfServer(in: directory) } catch {
        logger.error("keys of the earlier role are not deleted: \(error)")
      }
      return
    }
    removeAllFiles(in: directory, logger: logger)
    // The other nodes may be upgraded before this one runs Kubernetes again.
    let before = records
    records.forgetReleaseAndSettings()
    guard records != before else { return }
    do { try records.save(directory) } catch {
      logger.debug("the records of the components are not saved: \(error)")
    }
  }

  private static func removeAllFiles(in directory: DataDirectory, logger: Logger) {
    do { try directory.removeTree(ComponentFile.root(in: directory)) } catch {
      logger.debug("the files of the components are not deleted: \(error)")
    }
  }

  /// Leaves only the files of the components that every role has.
  static func removeFilesOfServer(in directory: DataDirectory) throws {
    let root = ComponentFile.root(in: directory)
    let kept =
      ComponentFile.ofEveryRole.map { $0.path(in: directory) } + [
        RegistryFiles.root(in: directory), root + "/files",
      ]
    for name in try PathReader.names(in: root) where !kept.contains("\(root)/\(name)") {
      try directory.removeTree("\(root)/\(name)")
    }
  }

  /// Without its agent and its kubelet, a machine is missing. Within this time, the other nodes
  /// steer the traffic of Services away from its pods.
  private static let diversionTime = Duration.seconds(6)

  /// Stops the components of a node whose agent does not run, until `muster kubernetes start`.
  package static func stop(
    _ directory: DataDirectory, withPods: Bool, warn: @escaping @Sendable (String) -> Void
  ) async throws {
    let launcher = SystemLauncher(directory)
    if withPods, PodRemoval.hasWork(in: directory) {
      // The removal tries again, and reports what is left.
      do { try await endPods(of: directory, warn: warn) } catch { warn("\(error)") }
    }
    await launcher.stopAll(try launcher.running(), hasDatastore: false)
    // A full or failing disk does not keep the pods running.
    let saving = Result {
      var records = try ComponentRecords.load(directory)
      records.isStopped = true
      if withPods { records.hasNoPods = true }
      try records.save(directory)
    }
    if withPods {
      try await PodRemoval.run(in: directory, longestGrace: PodRemoval.graceOfStop, warn: warn)
    }
    try saving.get()
  }

  /// Ends the kubelet and the pods without an agent. It records nothing.
  package static func endPods(
    of directory: DataDirectory, warn: @escaping @Sendable (String) -> Void
  ) async throws {
    let launcher = SystemLauncher(directory)
    let processes = try launcher.running()
    let kubelets = processes.filter { $0.component == .kubelet }
    await launcher.stopAll(kubelets, hasDatastore: false)
    if !kubelets.isEmpty { try await Task.sleep(for: diversionTime) }
    try await PodRemoval.endContainers(
      in: directory, longestGrace: PodRemoval.graceOfStop,
      hasContainerd: processes.contains { $0.component == .containerd }, warn: warn)
  }

  /// Kills an API server that has outlived its agent, if another one is ready. Its clients then
  /// connect anew, and it cannot put itself back into the Service before it serves. This must be
  /// called before the datastore accepts clients.
  package static func endOrphanedAPIServer(_ directory: DataDirectory, host: any ComponentHost)
    async throws
  {
    guard directory.exists(directory.components) else { return }
    let launcher = SystemLauncher(directory)
    let orphan = try launcher.running().first { $0.component == .apiserver }
    guard let orphan, await host.hasOtherReadyAPIServer() else { return }
    await launcher.stop(orphan, isOrderly: false)
  }
}
