/// A message about an object, which `kubectl describe` shows.
package struct KubernetesEvent: APIObject {
  package static let kind: ObjectKind = .init("Event", resource: "events")

  package var metadata: ObjectMetadata = .init()
  package var involvedObject: ObjectReference = .init()
  package var source: [String: String] = [:]
  package var type: String = ""
  package var reason: String = ""
  package var message: String = ""

  package init() {}
}
