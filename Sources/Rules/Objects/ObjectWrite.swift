/// A request about one object.
///
/// If the object was read from Kubernetes, the request has no effect once that object has changed.
/// So neither an outdated cache nor a former leader, however late, overwrites a newer state. An
/// eviction or a deletion by force requires only that it is the same pod.
package struct ObjectWrite: Sendable {
  /// What happens to the object.
  package enum Verb: Sendable {
    case create
    case update(from: any APIObject)
    case updateStatus(from: any APIObject)
    case delete
    /// Deletes a pod without waiting for its kubelet.
    case deleteByForce
    /// Deletes a pod if its disruption budgets allow it.
    case evict
    /// Only finds out whether the object has changed.
    case requireUnchanged
  }

  package let verb: Verb
  /// After an update, the object as it should be.
  package let object: any APIObject

  package init(_ verb: Verb, _ object: any APIObject) {
    self.verb = verb
    self.object = object
  }
}

/// How a write ended that Kubernetes has not refused.
package enum WriteOutcome: Sendable {
  /// It took effect. So does a creation of what exists, and a deletion of what is gone.
  case done
  /// The object has changed since it was read.
  case outdated
  /// A disruption budget forbids the eviction for now.
  case postponed
}
