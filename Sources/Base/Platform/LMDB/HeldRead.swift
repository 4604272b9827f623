import CLMDB

/// A read transaction that lasts as long as this object, and may change its thread. Only one thread
/// may use it at a time.
///
/// LMDB cannot reuse the pages that it sees, and the environment does not close before it ends.
package final class HeldRead: Sendable {
  private let environment: Environment
  private let reader: Environment.Reader

  package init(_ environment: Environment) throws(LMDBError) {
    try environment.enter()
    do {
      reader = try environment.beginRead()
    } catch {
      environment.leave()
      throw error
    }
    self.environment = environment
  }

  deinit {
    environment.endRead(reader)
    environment.leave()
  }

  /// Lends the transaction.
  package func read<R>(_ body: (borrowing ReadTransaction) throws -> R) rethrows -> R {
    try body(ReadTransaction(handle: reader.pointer))
  }
}
