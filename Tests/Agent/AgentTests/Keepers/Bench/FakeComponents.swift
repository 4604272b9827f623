import Basics
import FeatureKit
import Membership
import NodeKit
import Platform

@testable import Kubernetes

/// The components of n1, as a test sets them.
final class FakeComponents: ComponentAccess {
  static let network = [
    "network": "on", "network-policy": "on", "probes": "on", SettingKey.podRange: "10.244.0.0/16",
  ]

  let node: ComponentNode
  let changes = VersionSignal()
  let readiness = VersionSignal()
  let prerequisites = Prerequisites()
  let imageImporter: (any ImageImporter)?
  let triesNetwork = Shared(false)
  /// The id of kube-proxy's process, which grows with each restart.
  let kubeProxy = Shared<Int32?>(1)
  private let settings = Shared<[String: String]?>([:])

  init(_ directory: DataDirectory = DataDirectory("/nowhere"), importer: (any ImageImporter)? = nil)
  {
    let address = Basics.Host.ipv4(0x0a00_0001)
    node = ComponentNode(
      directory: directory, id: NodeID(1), name: "n1", role: .controlPlane, address: address,
      listen: address, scope: "")
    imageImporter = importer
  }

  /// - Parameter values: nil for settings that are not known.
  func set(_ values: [String: String]?) {
    settings.replace(by: values)
    changes.raise()
  }

  var probeTargets: ProbeTargets? { ProbeTargets(hasNetwork: triesNetwork.value) }
  var kubeProxyProcess: Int32? { kubeProxy.value }
  func restartKubeProxy() { kubeProxy.withLock { $0 = $0.map { $0 + 1 } } }
  var wantedTarballs: [String: Tarball]? { settings.value.map(Tarball.all) }

  var networkRequirements: NetworkRequirements {
    var records = ComponentRecords(settings: [.kubelet: settings.value ?? [:]])
    if settings.value == nil { records.forgetReleaseAndSettings() }
    return NetworkRequirements(
      records: records, programDirectory: node.directory.path + "/bin", isManaged: true)
  }
}
