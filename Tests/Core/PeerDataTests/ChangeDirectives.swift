import Raft

/// The directives about configuration changes: `simple`, `enter-joint` and `leave-joint`.
///
/// The number of earlier directives serves as the last index of the log, where probing of new
/// members begins.
struct ChangeDirectives {
  /// How the recorded files spell each kind of invalid change.
  private static let recordedTexts: [ChangeDefect: String] = [
    .directWhileJoint: "can't apply simple config change in joint config",
    .noVoterRemains: "removed all voters",
    .severalVotersDiffer: "more than one voter changed without entering joint config",
    .enteringWhileJoint: "config is already joint",
    .enteringWithoutVoters: "can't make a zero-voter config joint",
    .leavingWhileNotJoint: "can't leave a non-joint config",
  ]

  private var group = TrackedGroup()
  private var count: Index = 0

  mutating func run(_ directive: Directive, _ input: [String]) -> String {
    defer { count += 1 }
    let form: ChangeForm =
      switch directive.command {
      case "simple": .direct
      case "enter-joint": .entering(autoLeave: directive.values("autoleave") == ["true"])
      default: .leaving
      }
    do {
      let steps = try Self.steps(input)
      group.adopt(try group.configuration.applying(steps, as: form), of: steps, lastIndex: count)
    } catch {
      guard case .invalidChange(let reason) = error as? Rejection,
        let kind = ChangeDefect(rawValue: reason), let text = Self.recordedTexts[kind]
      else { return "\(error)\n" }
      return text + "\n"
    }
    let members = group.progress(under: Machine.Options(id: 1, seed: 0))
    return Renderer.configuration(group.configuration) + "\n"
      + members.map { Renderer.progress($0) + "\n" }.joined()
  }

  /// Parses the steps of a change, such as `v1 l2 r3 u4`.
  static func steps(_ lines: [String]) throws -> [ConfigurationChange.Step] {
    let letters: [Substring: (PeerID) -> ConfigurationChange.Step] = [
      "v": { .addVoter($0) }, "l": { .addLearner($0) }, "r": { .remove($0) }, "u": { .update($0) },
    ]
    return try lines.joined(separator: " ").split(separator: " ").map { word in
      guard let step = letters[word.prefix(1)], let node = PeerID(word.dropFirst()) else {
        throw TraceError("\(word) is no step of a change")
      }
      return step(node)
    }
  }
}
