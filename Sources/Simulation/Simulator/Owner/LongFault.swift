// The faults of an `OwnerTrial`, and how a seed draws them.

import Raft

/// Something that the observer breaks, and mends later.
package struct LongFault: Equatable, Sendable, CustomStringConvertible {
  package enum Kind: Equatable, Sendable {
    case powerCut, cut, pause
    /// A pause in which the monotonic clock stands still, too.
    case sleep
    case hangingDisk, slowDisk, fullDisk, failingDisk
    /// The machine is off while it is in maintenance, or has its turn in `muster reboot --all`.
    case maintenance, reboot
    /// The wall clock is ahead by so many seconds.
    case wrongClock(Int64)
    /// The server does not reach the receivers of messages and pings.
    case noRoute

    var isPlanned: Bool { self == .maintenance || self == .reboot }
    var stopsMachine: Bool { [.powerCut, .pause, .sleep].contains(self) }
    var isOfDisk: Bool { [.hangingDisk, .slowDisk, .fullDisk, .failingDisk].contains(self) }

    /// What the observer suffers from; nil if this alone does no harm.
    var harm: String? {
      switch self {
      case .powerCut: "a power cut"
      case .cut: "a cut"
      case .pause: "a pause"
      case .sleep: "sleep"
      case .hangingDisk: "a hanging disk"
      case .slowDisk: "a slow disk"
      case .fullDisk: "a full disk"
      case .failingDisk: "a failing disk"
      case .maintenance: "maintenance"
      case .reboot: "a reboot"
      case .wrongClock, .noRoute: nil
      }
    }
  }

  package var kind: Kind
  /// The server's place in the order of joining; nil for all servers.
  package var server: Int?
  /// The seconds since the trial began.
  package var time: Range<UInt64>

  package init(_ kind: Kind, at server: Int? = nil, during time: Range<UInt64>) {
    self.kind = kind
    self.server = server
    self.time = time
  }

  package var description: String {
    "\(time) s: \(kind) at \(server.map { "n\($0 + 1)" } ?? "all")"
  }
}

/// The size of a cluster, and what happens to it.
package struct FaultPlan: Sendable {
  package var servers: Int
  package var voters: UInt32 = 3
  package var faults: [LongFault]
  /// The least number of seconds that the trial lasts.
  package var length: UInt64 = 0

  package init(servers: Int, _ faults: [LongFault]) {
    self.servers = servers
    self.faults = faults
  }

  /// Draws up to three faults of single servers, which overlap, and perhaps some of all servers.
  package init(seed: UInt64) {
    var dice = SplitMix64(seed: seed, stream: 10)
    self.init(servers: dice.pick([1, 2, 3, 3, 3, 3, 4, 5]) ?? 3, [])
    if servers == 5, dice.chance(percent: 50) { voters = 5 }
    if servers >= 3, dice.chance(percent: 5) {
      addReboots(&dice)
      return
    }
    if dice.chance(percent: 35) { addFaultOfAll(&dice) }
    var spared = Array(0..<servers)
    for _ in 0..<min(servers, dice.below(3) + (faults.isEmpty ? 1 : 0)) {
      addFault(at: spared.remove(at: dice.below(spared.count)), &dice)
    }
    if dice.chance(percent: 25) {
      let server = dice.chance(percent: 50) ? dice.below(servers) : nil
      let step = Int64(dice.between(900, 10_000)) * (dice.chance(percent: 50) ? 1 : -1)
      faults.append(LongFault(.wrongClock(step), at: server, during: Self.drawTime(&dice)))
    }
    if dice.chance(percent: 15) {
      let end = faults.map(\.time.upperBound).max() ?? 0
      faults.append(LongFault(.noRoute, at: dice.below(servers), during: 0..<end))
    }
  }

  private static func drawTime(_ dice: inout SplitMix64) -> Range<UInt64> {
    let begin = dice.between(10, 150)
    return begin..<begin
      + (dice.chance(percent: 80) ? dice.between(130, 260) : dice.between(5, 130))
  }

  private mutating func addFault(at server: Int, _ dice: inout SplitMix64) {
    var kinds: [LongFault.Kind] = [
      .powerCut, .powerCut, .pause, .hangingDisk, .slowDisk, .fullDisk, .failingDisk, .maintenance,
    ]
    // Of two servers, nobody can say which one is cut off.
    if servers >= 3 { kinds += [.cut, .cut] }
    if !faults.contains(where: { $0.kind == .reboot }) { kinds.append(.reboot) }
    let kind = dice.pick(kinds) ?? .powerCut
    var time = Self.drawTime(&dice)
    if kind.isPlanned, dice.chance(percent: 35) { time = time.lowerBound..<time.lowerBound + 780 }
    faults.append(LongFault(kind, at: server, during: time))
  }

  private mutating func addFaultOfAll(_ dice: inout SplitMix64) {
    var time = Self.drawTime(&dice)
    var kind = LongFault.Kind.powerCut
    var step: Int64?
    switch dice.below(5) {
    case 0: kind = .pause
    case 1: kind = .sleep
    // Boards without a battery boot with the time of the power cut.
    case 2: step = -Int64(time.count)
    // A hardware clock in local time is ahead after a reboot.
    case 3: (time, step) = (5..<10, 7200)
    default: break
    }
    faults.append(LongFault(kind, during: time))
    guard let step else { return }
    let correction = time.upperBound + dice.between(5, 40)
    faults.append(LongFault(.wrongClock(step), during: time.upperBound..<correction))
  }

  /// Each server reboots in its turn, and is back in time.
  private mutating func addReboots(_ dice: inout SplitMix64) {
    var begin: UInt64 = 10
    for server in 0..<servers {
      let end = begin + dice.between(30, 160)
      faults.append(LongFault(.reboot, at: server, during: begin..<end))
      begin = end + 40
    }
  }
}
