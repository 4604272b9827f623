/// Chooses objects of one kind, like `Node.all` or `Pod.on(node: "n1")`.
package struct ObjectQuery<Object: APIObject>: Sendable {
  /// The query without its type, for collections that hold several kinds.
  package let erased: AnyObjectQuery

  /// - Parameters:
  ///   - namespace: empty for all.
  ///   - fields: values by their path. The API supports only a few paths for each kind.
  package init(
    namespace: String = "", labels: [String: String] = [:], fields: [String: String] = [:]
  ) {
    erased = AnyObjectQuery(type: Object.self, namespace: namespace, labels: labels, fields: fields)
  }

  /// Gives a query its type back.
  package init(_ erased: AnyObjectQuery) { self.erased = erased }

  /// Returns the query with a watch of its own for each occasion. Its answer is therefore no older
  /// than the first pass that asks for it.
  package func anew(for occasion: UInt64) -> Self {
    var query = erased
    query.occasion = occasion
    return Self(query)
  }
}

/// An `ObjectQuery` of any kind. Equal queries share one watch.
package struct AnyObjectQuery: Hashable, Sendable {
  package let type: any APIObject.Type
  package let namespace: String
  package let labels: [String: String]
  package let fields: [String: String]
  var occasion: UInt64?

  package static func == (a: Self, b: Self) -> Bool {
    a.type == b.type && a.namespace == b.namespace && a.labels == b.labels && a.fields == b.fields
      && a.occasion == b.occasion
  }

  package func hash(into hasher: inout Hasher) {
    hasher.combine(type.kind)
    hasher.combine(fields)
  }
}

extension APIObject {
  /// All objects of this kind.
  package static var all: ObjectQuery<Self> { ObjectQuery() }

  /// The objects that muster made.
  package static var allManaged: ObjectQuery<Self> {
    ObjectQuery(labels: ObjectMetadata.managedLabel)
  }

  /// Returns a query for those that muster made for a purpose.
  package static func allManaged(for purpose: String, in namespace: String = "") -> ObjectQuery<
    Self
  > {
    ObjectQuery(namespace: namespace, labels: managed("", in: "", for: purpose).metadata.labels)
  }

  /// Returns a query for one object, which need not exist.
  package static func named(_ name: String, in namespace: String = "") -> ObjectQuery<Self> {
    ObjectQuery(namespace: namespace, fields: ["metadata.name": name])
  }
}
