package import Components
import Glibc
package import KubernetesObjects
import Membership
package import NodeFiles
package import ObjectArchive
import Platform

/// Turns archived values into what kubectl prints.
package struct ObjectDecoder: Sendable {
  package let settings: StorageSettings
  /// The folder with kube-apiserver and kubectl.
  package let programs: String

  package init(_ directory: DataDirectory) throws {
    guard let folder = directory.programFolder,
      ["kube-apiserver", "kubectl"].allSatisfy({ access("\(folder)/\($0)", X_OK) == 0 })
    else {
      throw Failure(
        "that needs kube-apiserver and kubectl in the folder from which muster runs Kubernetes, "
          + "and this node lacks them. Type it on another control-plane node")
    }
    programs = folder
    settings = try StorageSettings(directory)
  }

  /// Returns false if the archive lacks the value, or this node the key for it.
  package func canRead(_ object: ObjectChange) -> Bool {
    !object.value.isEmpty
      && StoredObject.encryption(of: object.value).map(settings.mayRead) != false
  }

  /// Decodes values, several of one object too. Those that cannot be read are nil.
  package func decode(_ objects: [ObjectChange]) async throws -> [JSONValue?] {
    var keys: Set<ObjectKey> = []
    var stored: [ObjectChange] = []
    for var object in objects where canRead(object) && !StoredObject.isJSON(object.value) {
      // A list takes the names from the values, so further versions can lie beside the first.
      if !keys.insert(object.key).inserted {
        object.key = ObjectKey("\(object.key.text)~\(object.revision)")
      }
      stored.append(object)
    }
    var listed: [String: JSONValue] = [:]
    if let newest = stored.map(\.revision).max() {
      let resources = Set(stored.map(\.key.parts.resource))
      listed = try await PastServer.with(stored, at: newest, programs: programs, settings) {
        server in
        try resources.reduce(into: [:]) { listed, resource in
          for item in try server.list(resource) {
            let metadata = item["metadata"]
            let key = ObjectKey(
              resource, in: metadata["namespace"].text, named: metadata["name"].text)
            listed["\(key.text)~\(metadata["resourceVersion"].text)"] = item
          }
        }
      }
    }
    return try objects.map { object in
      StoredObject.isJSON(object.value)
        ? try JSON.decode(JSONValue.self, Array(object.value))
        : listed["\(object.key.text)~\(object.revision)"]
    }
  }
}
