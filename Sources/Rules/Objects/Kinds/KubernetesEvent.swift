/// A message about an object, which `kubectl describe` shows.
package struct KubernetesEvent: APIObject {
  package static let kind: ObjectKind = .init("Event", resource: "events")

  package var metadata: ObjectMetadata = .init()
  package var involvedObject: ObjectReference = .init()
  package var source: [String: String] = [:]
  package var type: String = ""
  package var reason: String = ""
  package var message: String = ""
  /// How often it has happened, and when it last did.
  package var count: Int?
  package var lastTimestamp: String = ""

  package init() {}

  /// Returns a query for those about an object.
  package static func about(_ object: some APIObject) -> ObjectQuery<KubernetesEvent> {
    ObjectQuery(
      namespace: object.metadata.namespace, fields: ["involvedObject.uid": object.metadata.uid])
  }
}
