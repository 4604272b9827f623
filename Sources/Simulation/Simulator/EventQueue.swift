// The queue of future occurrences.

/// A heap ordered by time, and by insertion order among equal times, so that the order never
/// depends on the heap's shape.
package struct EventQueue<Element> {
  private struct Item {
    var time: UInt64
    var sequence: UInt64
    var element: Element

    func isBefore(_ other: Item) -> Bool {
      time != other.time ? time < other.time : sequence < other.sequence
    }
  }

  private var heap: [Item] = []
  private var nextSequence: UInt64 = 0

  package init() {}

  var isEmpty: Bool { heap.isEmpty }
  /// The time of the next element; nil if there is none.
  package var nextTime: UInt64? { heap.first?.time }

  /// Adds an element, after all others of that time.
  package mutating func push(_ element: Element, at time: UInt64) {
    heap.append(Item(time: time, sequence: nextSequence, element: element))
    nextSequence += 1
    var child = heap.count - 1
    while child > 0 {
      let parent = (child - 1) / 2
      guard heap[child].isBefore(heap[parent]) else { break }
      heap.swapAt(child, parent)
      child = parent
    }
  }

  /// Removes the next element.
  package mutating func pop() -> (time: UInt64, element: Element)? {
    guard let first = heap.first else { return nil }
    let last = heap.removeLast()
    if !heap.isEmpty {
      heap[0] = last
      var parent = 0
      while true {
        var least = parent
        for child in [2 * parent + 1, 2 * parent + 2]
        where child < heap.count && heap[child].isBefore(heap[least]) { least = child }
        if least == parent { break }
        heap.swapAt(least, parent)
        parent = least
      }
    }
    return (first.time, first.element)
  }
}
