package import Basics

/// The recently executed commands, so that a repeated command gets its first result and is not
/// executed twice.
///
/// Their number and age are limited. A command id contains its creation time, so a command that may
/// have been forgotten is refused and not taken for a new one. The content depends only on the log.
package struct RecentCommands: Equatable, Sendable {
  /// An executed command.
  package struct ExecutedCommand: Hashable, Sendable, Identifiable {
    package var command: CommandID
    package var fingerprint: UInt64
    /// The index of its first event.
    package var first: UInt64
    /// The index of its latest event.
    package var latest: UInt64
    /// The time of its first event, plus the idle time that was discounted since.
    package var time: Timestamp
    package init(
      command: CommandID, fingerprint: UInt64, first: UInt64, latest: UInt64, time: Timestamp
    ) {
      self.command = command
      self.fingerprint = fingerprint
      self.first = first
      self.latest = latest
      self.time = time
    }

    package var id: CommandID { command }
  }

  /// The maximum number of commands.
  package static let limit = 10_000
  /// The maximum age of a command, in the log's time.
  package static let maximumAge: Duration = .seconds(24 * 3600)
  /// The part of an idle period that counts towards the age.
  private static let maximumIdleTime = Duration.seconds(3600)

  /// The commands, in log order.
  private var commands = OrderedMap<ExecutedCommand>()
  /// The time of the newest command.
  private var newestTime = Timestamp(milliseconds: 0)
  /// The latest creation time of a forgotten command; nil if none was forgotten.
  package private(set) var forgottenUntil: Timestamp?

  /// Whether commands are recorded.
  let isEnabled: Bool

  /// - Parameter isEnabled: whether to record commands. A state that is only for reading does not
  ///   need them, and they are most of the cost of applying an event.
  package init(isEnabled: Bool = true) { self.isEnabled = isEnabled }

  /// Restores the commands of a checkpoint, which are in the order of `all`.
  package init(restoring commands: [ExecutedCommand], forgottenUntil: Timestamp?) {
    isEnabled = true
    self.commands = OrderedMap(commands)
    newestTime = self.commands.last?.time ?? newestTime
    self.forgottenUntil = forgottenUntil
  }

  package subscript(_ command: CommandID) -> ExecutedCommand? { commands[command] }

  package var count: Int { commands.count }

  /// All commands, oldest first.
  package var all: [ExecutedCommand] { commands.all }

  /// Returns whether an unknown command may have been executed and forgotten.
  package func mayHaveForgotten(_ command: CommandID) -> Bool {
    guard let latest = forgottenUntil else { return false }
    return command.creationTime <= latest
  }

  /// Records an event of a command.
  mutating func record(_ envelope: Envelope, at index: UInt64) {
    guard isEnabled else { return }
    discountIdleTime(until: envelope.time)
    if !commands.update(envelope.command, { $0.latest = index }) {
      commands.append(
        ExecutedCommand(
          command: envelope.command, fingerprint: envelope.fingerprint, first: index,
          latest: index, time: envelope.time))
      newestTime = envelope.time
    }
    prune(now: envelope.time)
  }

  /// Discounts idle time beyond one hour. A wrong clock can advance log time by a year, and
  /// commands that were executed just before may still be repeated.
  private mutating func discountIdleTime(until now: Timestamp) {
    let gap = now - newestTime - RecentCommands.maximumIdleTime
    guard gap > .zero, commands.count > 0 else { return }
    newestTime = newestTime + gap
    commands = OrderedMap(
      commands.all.map { command in
        var command = command
        command.time = command.time + gap
        return command
      })
  }

  private mutating func prune(now: Timestamp) {
    let horizon = now - RecentCommands.maximumAge
    while let oldest = commands.first,
      commands.count > RecentCommands.limit || oldest.time < horizon
    {
      commands.remove(oldest.command)
      forgottenUntil = max(
        forgottenUntil ?? oldest.command.creationTime, oldest.command.creationTime)
    }
  }

  package static func == (a: RecentCommands, b: RecentCommands) -> Bool {
    a.forgottenUntil == b.forgottenUntil && a.commands == b.commands
  }
}
