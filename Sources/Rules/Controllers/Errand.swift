package import Basics

/// What a controller needs from a machine rather than from Kubernetes. Each feature declares its
/// errands beside its rules, and runs them itself.
package protocol Errand: Hashable, Sendable {
  /// What the machine answers.
  associatedtype Answer: Sendable

  /// Whether it changes nothing, and so needs neither leadership nor a majority.
  var isReadOnly: Bool { get }
  /// Whether it is work on a node that may take hours, such as a backup. By default it is not.
  var isJob: Bool { get }
}

extension Errand {
  package var isJob: Bool { false }
}

/// An errand of any type, as the key of a dictionary.
package struct ErrandKey: Hashable, Sendable {
  private let errand: any Errand

  package init(_ errand: any Errand) { self.errand = errand }

  package static func == (left: Self, right: Self) -> Bool {
    AnyHashable(left.errand) == AnyHashable(right.errand)
  }

  package func hash(into hasher: inout Hasher) { errand.hash(into: &hasher) }
}

/// What became of the attempts at an errand.
package struct ErrandReply<Answer: Sendable>: Sendable {
  /// The last answer, which a later failure does not remove.
  package var result: Answer?
  /// Why the last attempt failed; nil if it has not.
  package var failure: ChangeFailure?
  /// When the last attempt ended.
  package var time: Instant
}
