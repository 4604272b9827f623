package import Membership

/// A new value for one setting of the policy, which `muster set` previews before it sets it.
package struct PolicyProposal: Sendable {
  package let name: String
  /// The value as `muster get` prints it.
  package let value: String
  package let change: PolicyChanged

  /// Returns nil if the value is malformed.
  package init?(_ row: PolicyRow, typed: String) {
    name = row.definition.name
    value = row.definition.syntax.normalized(typed)
    guard let change = row.change(to: value) else { return nil }
    self.change = change
  }

  /// The target of a preview with the verb `policy`, in the form that agents of every release read:
  /// the name, a comma and the value. A time is in milliseconds.
  package var previewTarget: String {
    let milliseconds = change.suspectAfter ?? change.recoverAfter
    return "\(name),\(milliseconds?.description ?? value)"
  }
}

extension PolicyChanged {
  /// Creates a change of one setting; nil if the name or the value is invalid. A time without a
  /// unit is in milliseconds, as in `PolicyProposal.previewTarget`.
  init?(_ setting: String, _ value: String) {
    guard let change = PolicyRow(named: setting)?.change(to: value) else { return nil }
    self = change
    guard let milliseconds = UInt32(value) else { return }
    if suspectAfter != nil { suspectAfter = milliseconds }
    if recoverAfter != nil { recoverAfter = milliseconds }
  }
}
