// The storage class hostpath. The leader writes the objects, and a node only makes folders: one
// that could write volumes could expose the files of any machine. Each change can be repeated.
//
// A volume has the type `local`. A kubelet never makes the folder of such a volume, so a machine
// that has lost it starts no pod on an empty one.

import Membership
import NIOHTTP1
import Platform
import Projections

/// The claims that wait for muster, and the volumes that it has made.
struct LocalVolumes: Equatable, Sendable {
  struct Claim: WatchedObject, Equatable {
    struct Spec: Decodable, Equatable {
      struct Resources: Decodable, Equatable { var requests: [String: String]? }
      struct Present: Decodable, Equatable {}
      var accessModes: [String]?
      var resources: Resources?
      var storageClassName, volumeMode, volumeName: String?
      var selector, dataSourceRef: Present?
    }
    var metadata: KubernetesClient.Metadata
    var spec: Spec?

    var volume: String { "pvc-\(metadata.uid ?? "")" }
    var node: String? { metadata.annotations?[LocalVolumes.selectedNode] }
    var isWaiting: Bool {
      metadata.annotations?["volume.kubernetes.io/storage-provisioner"] == LocalVolumes.provisioner
        && spec?.volumeName == nil
    }
    var obstacle: String? {
      if spec?.volumeMode == "Block" { return "a folder is no block device" }
      if spec?.selector ?? spec?.dataSourceRef != nil {
        return "it has a selector or a data source"
      }
      return node == nil ? "its class needs volumeBindingMode: WaitForFirstConsumer" : nil
    }
  }

  struct Volume: WatchedObject, Equatable {
    struct Spec: Decodable, Equatable {
      struct Reference: Decodable, Equatable { var namespace, name: String? }
      var persistentVolumeReclaimPolicy: String?
      var claimRef: Reference?
    }
    struct Status: Decodable, Equatable { var phase: String? }
    var metadata: KubernetesClient.Metadata
    var spec: Spec?
    var status: Status?

    var name: String { metadata.name ?? "" }
    var node: String { metadata.annotations?["muster/node"] ?? "" }
    var claim: String { "\(spec?.claimRef?.namespace ?? "")/\(spec?.claimRef?.name ?? name)" }
    var isReleased: Bool { status?.phase == "Released" }
    var isToBeDeleted: Bool { isReleased && spec?.persistentVolumeReclaimPolicy == "Delete" }
    var isLost: Bool { metadata.annotations?["muster/lost"] != nil }
  }

  enum Change: Equatable {
    case make(Claim, on: Member)
    case refuse(Claim, why: String)
    /// Has the scheduler choose another node.
    case reschedule(Claim)
    case delete(Volume, on: Member?)
    /// Asks a new member of the same name whether it has the folder.
    case verify(Volume, on: Member)
  }

  static let provisioner = "muster/hostpath"
  static let selectedNode = "volume.kubernetes.io/selected-node"
  static let path = "/api/v1/persistentvolumes"

  /// By the name of the volume.
  var claims: [String: Claim] = [:]
  var volumes: [String: Volume] = [:]

  private static func member(_ name: String?, in cluster: Cluster) -> Member? {
    name.flatMap(cluster.node(named:)).flatMap { $0.isActive ? $0 : nil }
  }

  func changes(toward cluster: Cluster) -> [Change] {
    var changes: [Change] = []
    for claim in claims.values where volumes[claim.volume] == nil && cluster.setup.has(.storage) {
      if let why = claim.obstacle {
        changes.append(.refuse(claim, why: why))
      } else if let member = Self.member(claim.node, in: cluster) {
        let isAble = member.runs(.kubelet) && member.record.reported.hasSettings
        changes.append(
          isAble ? .make(claim, on: member) : .refuse(claim, why: "muster 0.3.0 does not run there")
        )
      } else {
        changes.append(.reschedule(claim))
      }
    }
    for volume in volumes.values {
      let member = Self.member(volume.node, in: cluster)
      if volume.isToBeDeleted {
        changes.append(.delete(volume, on: member))
      } else if let member,
        volume.isLost || volume.metadata.annotations?["muster/member"] != member.id.description
      {
        changes.append(.verify(volume, on: member))
      }
    }
    return changes
  }

  /// Returns the claims whose data is on a node, like `default/data`.
  func claims(on node: String) -> [String] {
    volumes.values.filter { $0.node == node && !$0.isReleased && !$0.isLost }.map(\.claim).sorted()
  }

  /// Returns an alert for each node whose volumes no pod can use.
  func alerts(in cluster: Cluster) -> [Alert] {
    let lost = volumes.values.filter {
      !$0.isReleased && ($0.isLost || Self.member($0.node, in: cluster) == nil)
    }
    return Dictionary(grouping: lost, by: \.node).sorted { $0.key < $1.key }.map { node, volumes in
      let state = Self.member(node, in: cluster) == nil ? "is no member" : "has lost it"
      let claims = volumes.map(\.claim).sorted()
      let first = claims[0].replacing("/", with: " ")
      return Alert(
        kind: Alert.kubernetes,
        text: escapedForDisplay("the data of \(shortList(claims)) was on \(node), which \(state)"),
        fix: "bring the machine or the folders back; or give the data up: "
          + escapedForDisplay("muster kubectl delete pvc --namespace \(first)"))
    }
  }
}

/// Joins the first five names, and counts the others.
package func shortList(_ names: [String]) -> String {
  joinedList(names.count > 6 ? names.prefix(5) + ["\(names.count - 5) more"] : names, "and")
}
