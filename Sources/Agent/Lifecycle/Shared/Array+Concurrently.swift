extension Array where Element: Sendable {
  /// Transforms the elements side by side, and returns the results in the order of the elements.
  /// - Parameter limit: how many transformations may run at once.
  func mapConcurrently<Result: Sendable>(
    atMost limit: Int = .max, _ transform: @escaping @Sendable (Element) async -> Result
  ) async -> [Result] {
    await withTaskGroup(of: (place: Int, result: Result).self) { group in
      var finished: [(place: Int, result: Result)] = []
      for (place, element) in enumerated() {
        if place >= limit, let next = await group.next() { finished.append(next) }
        group.addTask { (place, await transform(element)) }
      }
      for await next in group { finished.append(next) }
      return finished.sorted { $0.place < $1.place }.map(\.result)
    }
  }
}
