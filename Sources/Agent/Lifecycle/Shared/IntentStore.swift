package import NodeKit
import Platform

/// Keeps a join or a leave from before its request until its last step.
package protocol IntentStore: Sendable {
  /// Returns whether there is such an intent, even one that cannot be read.
  func has(_ kind: PendingIntent) -> Bool
  /// Returns nil if there is none.
  func load<Stored: Intent>(_ type: Stored.Type) throws -> Stored?
  /// Returns once the intent is durable.
  func save(_ intent: some Intent) throws
  /// Does nothing if there is none.
  func drop(_ kind: PendingIntent) throws
}

extension DataDirectory: IntentStore {
  package func has(_ kind: PendingIntent) -> Bool { exists(kind.path(self)) }
  package func load<Stored: Intent>(_ type: Stored.Type) throws -> Stored? { try Stored.load(self) }
  package func save(_ intent: some Intent) throws { try intent.save(self) }
  package func drop(_ kind: PendingIntent) throws { try remove(kind.path(self)) }
}
