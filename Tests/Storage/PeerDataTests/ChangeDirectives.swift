import Raft

/// The directives about configuration changes: `simple`, `enter-joint` and `leave-joint`.
///
/// The number of earlier directives serves as the last index of the log, where probing of new
/// members begins.
struct ChangeDirectives {
  private var changer = ConfigurationChanger(Configuration(), lastIndex: 0)
  private var count: Index = 0

  mutating func run(_ directive: Directive, _ input: [String]) -> String {
    defer { count += 1 }
    let changer = changer.at(lastIndex: count)
    do {
      let steps = try Self.steps(input)
      self.changer =
        switch directive.command {
        case "simple": try changer.simple(steps)
        case "enter-joint":
          try changer.enteringJoint(
            autoLeave: directive.values("autoleave") == ["true"], steps)
        default: try changer.leavingJoint()
        }
    } catch {
      if case .invalidChange(let reason) = error as? Rejection { return reason + "\n" }
      return "\(error)\n"
    }
    return Renderer.configuration(self.changer.configuration) + "\n"
      + self.changer.members.map { Renderer.progress($0) + "\n" }.joined()
  }

  /// Parses the steps of a change, such as `v1 l2 r3 u4`.
  static func steps(_ lines: [String]) throws -> [ConfigurationChange.Step] {
    try lines.joined(separator: " ").split(separator: " ").map { word in
      guard let id = PeerID(word.dropFirst()) else { throw UnknownInput(text: String(word)) }
      switch word.first {
      case "v": return .addVoter(id)
      case "l": return .addLearner(id)
      case "r": return .remove(id)
      case "u": return .update(id)
      default: throw UnknownInput(text: String(word))
      }
    }
  }

  struct UnknownInput: Error, CustomStringConvertible {
    var text: String
    var description: String { "unknown input: \(text)" }
  }
}
