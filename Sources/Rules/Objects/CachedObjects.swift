import HashTreeCollections

/// The objects that match a query, in the order of their full names.
package struct ObjectList<Object: APIObject>: Sequence, Sendable {
  /// Copies share their unchanged parts, so a change costs little while readers hold older lists.
  private var objects: TreeDictionary<String, Object> = [:]

  /// The objects that muster cannot read, with nothing but their identity. The list has them only
  /// here.
  package private(set) var unreadable: [String: Object] = [:]

  /// The full names, sorted. Only an object that comes or goes changes them, so no loop sorts.
  package private(set) var names: [String]

  package init(_ objects: [Object] = [], unreadable: [Object] = []) {
    for object in objects { self.objects[object.fullName] = object }
    names = self.objects.keys.sorted()
    for object in unreadable { markUnreadable(object) }
  }

  /// Notes that the present version of an object cannot be read.
  package mutating func markUnreadable(_ object: Object) {
    self[object.fullName] = nil
    unreadable[object.fullName] = object
  }

  /// The object with a full name, like `default/web` or `n1`.
  package subscript(fullName: String) -> Object? {
    get { objects[fullName] }
    set {
      let wasListed = objects[fullName] != nil
      objects[fullName] = newValue
      unreadable[fullName] = nil
      guard wasListed != (newValue != nil) else { return }
      let place = place(of: fullName)
      if wasListed { names.remove(at: place) } else { names.insert(fullName, at: place) }
    }
  }

  /// Returns how many names come before one.
  private func place(of name: String) -> Int {
    var low = 0
    var high = names.count
    while low < high {
      let middle = (low + high) / 2
      if names[middle] < name { low = middle + 1 } else { high = middle }
    }
    return low
  }

  /// The objects in any order, which is faster, for a result that does not depend on it.
  package var unsorted: AnySequence<Object> { AnySequence(objects.values) }

  package var isEmpty: Bool { objects.isEmpty }

  package func makeIterator() -> AnyIterator<Object> {
    var rest = names.makeIterator()
    return AnyIterator { [objects] in rest.next().flatMap { objects[$0] } }
  }
}

/// What a node knows of Kubernetes at one moment.
package struct CachedObjects: Sendable {
  private var lists: [AnyObjectQuery: any Sendable]

  /// - Parameter lists: an `ObjectList` of its kind for each query whose answer is known.
  package init(_ lists: [AnyObjectQuery: any Sendable] = [:]) { self.lists = lists }

  /// The answer to a query. Nil means that it is not known, and never that there are no objects.
  package subscript<Object>(query: ObjectQuery<Object>) -> ObjectList<Object>? {
    get { lists[query.erased] as? ObjectList<Object> }
    set { lists[query.erased] = newValue }
  }
}
