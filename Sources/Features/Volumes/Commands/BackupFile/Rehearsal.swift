// The numbers are those of the fields in Kubernetes's Protobuf messages.

import Datastore
import Membership
import UndoFeature

/// Keeps the applications of a rehearsal from the services and the storage of the real ones.
final class Rehearsal {
  /// The changes to the settings of the backup.
  static let settings = [
    Setting(SettingTable.rows.podIsolation.name, isOn: true),
    Setting(SettingTable.rows.podIsolationExceptions.name, nil),
  ]

  /// The way from an object's spec to the spec of its pods, by resource.
  private static let podSpecs: [String: [UInt64]] = [
    "pods": [], "daemonsets": [2, 2], "deployments": [3, 2], "replicasets": [3, 2],
    "replicationcontrollers": [3, 2], "statefulsets": [3, 2], "jobs": [6, 2],
    "cronjobs": [5, 2, 6, 2],
  ]
  private static let hostNetwork: UInt64 = 11
  /// A pod's `nfs`, `iscsi` and `fc`.
  private static let remoteSources: [UInt64] = [7, 8, 17]
  /// A PersistentVolume's `hostPath` and `local`.
  private static let localSources: [UInt64] = [3, 20]

  /// The objects without a controller that `part` has removed.
  private var leftOut: Set<ObjectKey> = []

  /// A line for the operator about each of those.
  var notes: [String] {
    leftOut.sorted().map {
      "note: left out, since it could reach the real services or storage: \($0.arguments)"
    }
  }

  /// Returns whether an object uses the machine's own network, where `pod-isolation` does not hold.
  static func leavesOut(_ key: ObjectKey, _ value: ArraySlice<UInt8>) -> Bool {
    let resource = key.parts.resource
    guard resource == "persistentvolumes" || podSpecs[resource] != nil,
      let spec = StoredObject(value)?.message.all(2).last
    else { return false }
    guard let way = podSpecs[resource] else { return !localSources.contains(where: spec[2].has) }
    let pod = way.reduce(spec) { $0[$1] }
    return pod.number(hostNetwork) != nil
      || pod.all(1).contains { volume in remoteSources.contains(where: volume[2].has) }
  }

  /// Returns a part of the datastore without such objects.
  func part(_ whole: LoadRequest) -> LoadRequest {
    var part = whole
    part.records.removeAll { record in
      guard let key = ObjectKey(archiving: record.key), Self.leavesOut(key, record.value) else {
        return false
      }
      if StoredObject(record.value)?.hasController != true { leftOut.insert(key) }
      return true
    }
    return part
  }
}
