/// Does some work for each item. It goes on after a failure, and throws the first one at the end.
package func tryAll<Item>(_ items: [Item], _ work: (Item) async throws -> Void) async throws {
  var failure: (any Error)?
  for item in items {
    do { try await work(item) } catch { failure = failure ?? error }
  }
  if let failure { throw failure }
}
