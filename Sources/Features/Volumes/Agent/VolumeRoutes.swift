// The routes of volumes and their backups.

import NIOHTTP1
package import NodeKit
package import Projections

extension API {
  /// The claims whose data is on the node of the parameter `node`.
  package static let claims = Get<[String]>(.GET, "/v1/claims", .local)
  package static let volume = Route<VolumeRequest, String>(
    .POST, "/v1/volumes", .peer, on: .cluster)
  /// With the parameter `claim`, only that volume and all of its backups.
  package static let volumeList = Get<VolumeList>(.GET, "/v1/volumes/list", .local)
  /// What the loss of the node of the parameter `node` costs, in a sentence; else empty.
  package static let volumeStake = Get<String>(.GET, "/v1/volumes/stake", .local)
  package static let changeVolumes = Route<VolumeChange, ProgressLine>(
    .POST, "/v1/volumes/change", .local)
  /// Waits until the claims of some volumes are bound, and their pods are scheduled.
  package static let awaitVolumes = Route<[String], ProgressLine>(
    .POST, "/v1/volumes/arrival", .local)
  /// Whether some volumes have had no writes since their backups.
  package static let areVolumesUnchanged = Route<VolumeComparison, Bool>(
    .POST, "/v1/volumes/unchanged", .peer, on: .cluster)
  package static let backUp = Route<RoundRequest, ProgressLine>(.POST, "/v1/backup/round", .local)
  /// Starts a job unless it has begun, and waits some seconds. The answer is nil while it runs.
  package static let volumeJob = Route<JobRequest, VolumeJobResult?>(
    .POST, "/v1/volumes/job", .peer, on: .cluster)
  /// With the parameter `volume`, only that one is measured, and for longer.
  package static let volumeInventory = Get<VolumeInventory>(
    .GET, "/v1/volumes/inventory", .peer, on: .cluster)
  /// What a confirmed log says about the volume of the parameter `volume`.
  package static let volumePlace = Get<VolumeLocation>(
    .GET, "/v1/volumes/place", .member, on: .cluster)
  /// The digest of its directory. Only for the node that it moves to.
  package static let volumeDigest = Get<String>(.GET, "/v1/volumes/digest", .anyKey, on: .cluster)
  /// What has changed in it since the pass of the parameter `since`. `pass` names this one.
  package static let volumeChanges = Get<[UInt8]>(
    .GET, "/v1/volumes/changes", .anyKey, on: .cluster)
}

extension Parameter where Value == String {
  package static let claim = Self("claim")
}

extension Parameter where Value == UInt64 {
  package static let pass = Self("pass")
}

extension Parameter where Value == Bool {
  package static let countsAliases = Self("aliases", yes: "yes", no: "no")
}
