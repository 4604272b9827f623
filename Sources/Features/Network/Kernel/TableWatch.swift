// The kernel has a flag `owner` that protects a table from other programs. muster does not use it:
// a saved ruleset would have that table, and the kernel would refuse the whole file at each reload.

import Dispatch
import Glibc
package import Platform
import Synchronization

/// Finds out at once when another program changes one of muster's tables of nftables.
///
/// It counts the transactions of which the kernel sends notices. Each of muster's writes is one.
package final class TableWatch: Sendable {
  /// Why a table has to be written anew.
  package enum Damage: Sendable {
    /// Another program has changed or deleted it.
    case edited
    /// Notices were lost, since more came than the socket holds.
    case possible
  }

  private struct State {
    var source: (any DispatchSourceRead)?
    var notices: TableNotices
    var damage: Damage?
    var isWriting = false
  }

  /// Grows when the table is damaged.
  package let changes: VersionSignal = .init()
  private let state: Mutex<State>

  /// It subscribes at its first use.
  /// - Parameter table: the name of a table of the family `inet`.
  package init(of table: String) { state = Mutex(State(notices: TableNotices(of: table))) }

  deinit { state.withLock { $0.source?.cancel() } }

  /// What has happened to the table since muster last replaced it; nil if nothing has.
  package var damage: Damage? {
    state.withLock { state in
      receive(into: &state)
      return state.damage
    }
  }

  /// Runs one transaction that replaces the whole table.
  func replace(by transaction: () async throws -> Void) async throws {
    try await write(transaction, repairs: true)
  }

  /// Runs one transaction that changes a part of the table.
  func amend(by transaction: () async throws -> Void) async throws {
    try await write(transaction, repairs: false)
  }

  private func write(_ transaction: () async throws -> Void, repairs: Bool) async throws {
    state.withLock { state in
      receive(into: &state)
      state.isWriting = true
    }
    defer { state.withLock { $0.isWriting = false } }
    try await transaction()
    state.withLock { state in
      receive(into: &state)
      if repairs { state.damage = nil }
      // A large table overflows the socket by itself, so a loss means nothing here.
      if state.notices.take().transactions > 1 { note(.edited, in: &state) }
      state.isWriting = false
    }
  }

  private func note(_ damage: Damage, in state: inout State) {
    if state.damage != .edited { state.damage = damage }
    changes.raise()
  }

  private func receive(into state: inout State) {
    if state.source == nil { state.source = subscribe() }
    guard let source = state.source else { return }
    state.notices.read(from: Int32(source.handle))
    guard !state.isWriting else { return }
    let (transactions, hasLoss) = state.notices.take()
    if transactions > 0 { note(.edited, in: &state) }
    if hasLoss { note(.possible, in: &state) }
  }

  /// Returns nil if the kernel refuses. `nft` then fails for the same reason, which is reported.
  private func subscribe() -> (any DispatchSourceRead)? {
    guard let descriptor = TableNotices.openSocket() else { return nil }
    let source = DispatchSource.makeReadSource(fileDescriptor: descriptor)
    source.setEventHandler { [weak self] in _ = self?.damage }
    source.setCancelHandler { close(descriptor) }
    source.activate()
    return source
  }
}
