package import Basics
import Membership

/// What a load balancer without a pool has to know about a machine.
package struct MachinePorts: Equatable, Sendable {
  /// The ports that the machine's programs use, like `TCP/22`.
  package var used: Set<String>
  /// Whether `muster stop` has removed the rules of Services, so that the machine forwards nothing.
  package var isStopped: Bool
  /// Behind NAT, the address that packets for the machine have when they arrive.
  package var arrival: Host?

  package init(used: Set<String> = [], isStopped: Bool = false, arrival: Host? = nil) {
    self.used = used
    self.isStopped = isStopped
    self.arrival = arrival
  }
}

/// Nodes of every release exchange one list of words: `["TCP/22", "stopped", "arrival/10.0.0.5"]`.
extension MachinePorts: Codable {
  private static let stoppedWord = "stopped"
  private static let arrivalPrefix = "arrival/"

  package init(from decoder: any Decoder) throws {
    self.init()
    for word in try [String](from: decoder) {
      if word == Self.stoppedWord {
        isStopped = true
      } else if word.hasPrefix(Self.arrivalPrefix) {
        // The ports still count if this release cannot read the address.
        arrival = try? Host(parsing: String(word.dropFirst(Self.arrivalPrefix.count)))
      } else {
        used.insert(word)
      }
    }
  }

  package func encode(to encoder: any Encoder) throws {
    var words = used.sorted()
    if isStopped { words.append(Self.stoppedWord) }
    if let arrival { words.append(Self.arrivalPrefix + arrival.description) }
    try words.encode(to: encoder)
  }
}
