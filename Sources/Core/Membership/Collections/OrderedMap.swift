import HashTreeCollections

/// The elements of a stored state, loaded on demand. There may be thousands, and a state that is
/// only for reading needs few of them.
package struct LazyElements<Element: Identifiable & Sendable>: Sendable {
  let count: Int
  let position: @Sendable (Element.ID) -> Int?
  let read: @Sendable (Int) -> Element?
  let readAll: @Sendable () -> [Element?]

  /// - Parameters:
  ///   - position: returns the position, from 0, of the last element with an id.
  ///   - read: loads the element at a position; nil if it is unreadable, so that it is left out.
  ///   - readAll: loads all elements by position, and may cache them.
  package init(
    count: Int, position: @escaping @Sendable (Element.ID) -> Int?,
    read: @escaping @Sendable (Int) -> Element?, readAll: @escaping @Sendable () -> [Element?]
  ) {
    self.count = count
    self.position = position
    self.read = read
    self.readAll = readAll
  }
}

/// A collection in insertion order with at most one element for each id. Copies share their
/// unchanged parts.
package struct OrderedMap<Element: Identifiable & Equatable & Sendable>: Equatable, Sendable
where Element.ID: Sendable {
  /// The first elements, if they are loaded on demand, and changed versions of them by position.
  private var unread: LazyElements<Element>?
  private var changedElements: [Int: Element] = [:]
  /// The elements after `unread`; nil where one was removed.
  private var values: SharedArray<Box<Element>?> = []
  /// The positions in `values` by id.
  private var positions: TreeDictionary<Element.ID, Int> = [:]
  /// The position in `values` before which all elements are removed.
  private var firstPosition = 0
  /// The number of changes while `unread` is in use.
  private var changeCount = 0

  /// Creates a map. Of several elements with one id, it keeps the last, at the position of the
  /// first.
  package init(_ elements: [Element] = []) {
    for element in elements { append(element) }
  }

  package init(unread: LazyElements<Element>) { self.unread = unread }

  package static func == (a: OrderedMap, b: OrderedMap) -> Bool { a.all == b.all }

  package var count: Int { unread == nil ? positions.count : all.count }

  /// All elements, in insertion order.
  package var all: [Element] {
    guard let unread else {
      var all: [Element] = []
      all.reserveCapacity(positions.count)
      for case let box? in values.elements(from: firstPosition) { all.append(box.value) }
      return all
    }
    return unread.readAll().enumerated().compactMap { changedElements[$0] ?? $1 }
      + values.compactMap { $0?.value }
  }

  /// Calls `body` with each element of `all`.
  func visit(_ body: (Element) -> Void) {
    if unread == nil {
      for case let box? in values.elements(from: firstPosition) { body(box.value) }
    } else {
      for element in all { body(element) }
    }
  }

  /// The first element in insertion order.
  var first: Element? {
    guard unread == nil else { return all.first }
    return firstPosition < values.count ? values[firstPosition]?.value : nil
  }

  /// The last element in insertion order.
  var last: Element? {
    guard unread == nil else { return all.last }
    return positions.isEmpty ? nil : values.last { $0 != nil }??.value
  }

  func first(where predicate: (Element) -> Bool) -> Element? {
    if let unread {
      for (position, element) in unread.readAll().enumerated() {
        if let element = changedElements[position] ?? element, predicate(element) { return element }
      }
    }
    for case let box? in values.elements(from: firstPosition) where predicate(box.value) {
      return box.value
    }
    return nil
  }

  package subscript(_ id: Element.ID) -> Element? {
    if let position = positions[id] { return values[position]?.value }
    guard let unread, let position = unread.position(id) else { return nil }
    return changedElements[position] ?? unread.read(position)
  }

  /// Calls `body` with the element without copying it, which would cost more than most calls.
  /// Returns nil if there is no element with this id.
  func withElement<Answer>(id: Element.ID, _ body: (Element) -> Answer) -> Answer? {
    guard let position = positions[id] else { return self[id].map(body) }
    return values[position].map { body($0.value) }
  }

  func contains(_ id: Element.ID) -> Bool {
    positions[id] != nil || unread?.position(id) != nil
  }

  mutating func append(_ element: Element) {
    loadAfterManyChanges()
    if let position = unread?.position(element.id) {
      changedElements[position] = element
    } else if let position = positions.updateValue(values.count, forKey: element.id) {
      positions[element.id] = position
      values.update(position) { $0 = Box(element) }
    } else {
      values.append(Box(element))
    }
  }

  /// - Returns: whether there is an element with this id.
  @discardableResult
  mutating func update(_ id: Element.ID, _ change: (inout Element) -> Void) -> Bool {
    loadAfterManyChanges()
    if let position = positions[id] {
      values.update(position) { box in
        guard var own = box.take() else { return }
        if !isKnownUniquelyReferenced(&own) { own = Box(own.value) }
        change(&own.value)
        box = own
      }
      return true
    } else if let position = unread?.position(id),
      var element = changedElements[position] ?? unread?.read(position)
    {
      change(&element)
      changedElements[position] = element
      return true
    }
    return false
  }

  mutating func remove(_ id: Element.ID) {
    if unread != nil { self = OrderedMap(all) }
    guard let position = positions.removeValue(forKey: id) else { return }
    if position > firstPosition {
      values.update(position) { $0 = nil }
    } else {
      repeat {
        values.release(firstPosition)
        firstPosition += 1
      } while firstPosition < values.count && values[firstPosition] == nil
    }
    // Compacts `values` once most of its elements are removed.
    if values.count - firstPosition > 2 * positions.count + 16 { self = OrderedMap(all) }
  }

  /// Loads all elements after some changes, so that further ones need no lookup in `unread`.
  private mutating func loadAfterManyChanges() {
    guard unread != nil else { return }
    changeCount += 1
    if changeCount > 16 { self = OrderedMap(all) }
  }
}

/// A reference to an element, so that copying the array around it is cheap. Copies of the map share
/// it, and it is changed only while it has one owner.
private final class Box<Value: Sendable>: @unchecked Sendable {  // only its sole owner writes
  var value: Value
  init(_ value: Value) { self.value = value }
}
