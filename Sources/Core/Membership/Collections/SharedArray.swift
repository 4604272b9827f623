/// A persistent array: copies share their unchanged parts.
///
/// A change to a copy copies a few groups of elements, however long the array is. So the next state
/// of a cluster can be made cheaply while others still read the current one.
package struct SharedArray<Element: Sendable>: Sendable {
  /// A node of the tree. Its leaves hold the elements in order; all are full and at the same depth.
  fileprivate enum Node: Sendable {
    case leaf([Element])
    case branch([Node])
  }

  /// The base-2 logarithm of the number of elements in a group.
  fileprivate static var groupBits: Int { 4 }

  private var root = Node.branch([])
  /// The number of branches above a leaf.
  private var height = 1
  /// The number of elements in the tree.
  private var treeCount = 0
  /// The last elements, at most one group. New elements change most often, and a short array needs
  /// no tree.
  private var tail: [Element] = []

  package init() {}

  package init(_ elements: some Sequence<Element>) {
    for element in elements { append(element) }
  }

  package var count: Int { treeCount + tail.count }

  package mutating func append(_ element: Element) {
    if tail.count == 1 << Self.groupBits {
      appendToTree(tail)
      tail.removeAll(keepingCapacity: true)
    }
    tail.append(element)
  }

  private mutating func appendToTree(_ group: [Element]) {
    if treeCount == 1 << (Self.groupBits * (height + 1)) {
      root = .branch([root])
      height += 1
    }
    root.append(group, at: treeCount, height)
    treeCount += 1 << Self.groupBits
  }

  /// Changes the element at an index.
  mutating func update(_ index: Int, _ change: (inout Element) -> Void) {
    precondition(indices.contains(index), "there is no element \(index) of \(count)")
    if index >= treeCount {
      change(&tail[index - treeCount])
    } else {
      root.update(index, height, change)
    }
  }

  /// Releases the element at an index. This must be called for each index in turn, and the elements
  /// up to this one must not be read again.
  mutating func release(_ index: Int) {
    // A group is released with its last element.
    guard (index + 1) & (1 << Self.groupBits - 1) == 0 else { return }
    if index >= treeCount {
      appendToTree([])
      tail.removeAll(keepingCapacity: true)
    }
    root.release(index, height)
  }

  /// Returns the elements from `index` on.
  func elements(from index: Int) -> Iterator {
    var iterator = makeIterator()
    iterator.seek(to: index)
    return iterator
  }

  /// Returns the group that contains the element at `index`.
  fileprivate func group(at index: Int) -> [Element] {
    if index >= treeCount { return tail }
    var node = root
    var level = height
    while case .branch(let nodes) = node {
      node = nodes[Node.child(index, level)]
      level -= 1
    }
    guard case .leaf(let elements) = node else { return [] }
    return elements
  }
}

extension SharedArray.Node {
  /// Returns the child, of a node at this height, that leads to the element at `index`.
  static func child(_ index: Int, _ height: Int) -> Int {
    index >> (SharedArray.groupBits * height) & (1 << SharedArray.groupBits - 1)
  }

  mutating func append(_ group: [Element], at index: Int, _ height: Int) {
    guard case .branch(var nodes) = self else { return }
    // Drops the second reference to `nodes`, which would force a copy.
    self = .branch([])
    if height == 1 {
      nodes.append(.leaf(group))
    } else {
      let child = Self.child(index, height)
      if child == nodes.count { nodes.append(.branch([])) }
      nodes[child].append(group, at: index, height - 1)
    }
    self = .branch(nodes)
  }

  /// Releases the largest subtree that ends at `index`.
  mutating func release(_ index: Int, _ height: Int) {
    guard case .branch(var nodes) = self else { return }
    self = .branch([])
    let child = Self.child(index, height)
    if (index + 1) & (1 << (SharedArray.groupBits * height) - 1) == 0 {
      nodes[child] = .leaf([])
    } else {
      nodes[child].release(index, height - 1)
    }
    self = .branch(nodes)
  }

  mutating func update(_ index: Int, _ height: Int, _ change: (inout Element) -> Void) {
    let child = Self.child(index, height)
    switch self {
    case .leaf(var elements):
      self = .branch([])
      change(&elements[child])
      self = .leaf(elements)
    case .branch(var nodes):
      self = .branch([])
      nodes[child].update(index, height - 1, change)
      self = .branch(nodes)
    }
  }
}

extension SharedArray: RandomAccessCollection {
  package var startIndex: Int { 0 }
  package var endIndex: Int { count }

  package subscript(index: Int) -> Element {
    precondition(indices.contains(index), "there is no element \(index) of \(count)")
    return group(at: index)[index & (1 << Self.groupBits - 1)]
  }

  /// An iterator that reads one group at a time.
  package struct Iterator: IteratorProtocol, Sequence {
    fileprivate let array: SharedArray
    fileprivate var position = 0
    fileprivate var group: [Element] = []

    fileprivate mutating func seek(to index: Int) {
      position = index
      if index < array.count { group = array.group(at: index) }
    }

    package mutating func next() -> Element? {
      guard position < array.count else { return nil }
      let offset = position & (1 << SharedArray.groupBits - 1)
      if offset == 0 { group = array.group(at: position) }
      position += 1
      return group[offset]
    }
  }

  package func makeIterator() -> Iterator { Iterator(array: self) }
}

extension SharedArray: Equatable where Element: Equatable {
  package static func == (a: SharedArray, b: SharedArray) -> Bool { a.elementsEqual(b) }
}

extension SharedArray: Hashable where Element: Hashable {
  package func hash(into hasher: inout Hasher) {
    for element in self { hasher.combine(element) }
  }
}

extension SharedArray: ExpressibleByArrayLiteral {
  package init(arrayLiteral elements: Element...) { self.init(elements) }
}
