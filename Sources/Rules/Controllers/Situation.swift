package import Basics
package import Membership

/// All that a node knows when a pass begins.
package struct Situation: Sendable {
  package var cluster: Cluster
  package var objects: CachedObjects
  package var isLeading: Bool
  package var signs: LastContacts
  package var now: Instant
  /// The time of day, for fields of objects.
  package var wallTime: Timestamp

  package init(
    cluster: Cluster, objects: CachedObjects, isLeading: Bool, signs: LastContacts, now: Instant,
    wallTime: Timestamp
  ) {
    self.cluster = cluster
    self.objects = objects
    self.isLeading = isLeading
    self.signs = signs
    self.now = now
    self.wallTime = wallTime
  }
}
