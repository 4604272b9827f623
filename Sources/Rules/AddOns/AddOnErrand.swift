/// What the controllers of add-ons need from their machine.
package enum AddOnErrand: Errand {
  case readKubeletCA

  /// What the machine has found.
  package enum Answer: Equatable, Sendable {
    /// The certificates differ at each reading. Those of the Kubernetes CA, `root`, do not.
    case ca(certificates: String, root: String)
  }

  package var isReadOnly: Bool { true }
}
