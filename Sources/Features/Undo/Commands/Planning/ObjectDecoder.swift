package import Basics
import Glibc
package import Kubernetes
import Membership
package import NodeKit
import Platform
import Rules
package import UndoFeature

/// Turns archived values into what kubectl prints.
package struct ObjectDecoder: Sendable {
  package let settings: StorageSettings
  /// The directory with kube-apiserver and kubectl.
  package let programs: String

  package init(_ directory: DataDirectory) throws {
    guard let programDirectory = try directory.programDirectory,
      ["kube-apiserver", "kubectl"].allSatisfy({ access("\(programDirectory)/\($0)", X_OK) == 0 })
    else {
      throw Failure(
        "that needs kube-apiserver and kubectl in the directory from which muster runs Kubernetes, "
          + "and this node lacks them. Type it on another server")
    }
    programs = programDirectory
    settings = try StorageSettings(directory)
  }

  /// Returns false if the archive lacks the value, or this node the key for it.
  package func canRead(_ object: ObjectChange) -> Bool {
    !object.value.isEmpty
      && StoredObject.encryption(of: object.value).map(settings.mayRead) != false
  }

  /// Returns why `decode` has no result for an object.
  package func whyUnreadable(_ object: ObjectChange) -> String {
    if object.isWithheld { return "its value is \(ObjectChange.reasonsToWithhold)" }
    return canRead(object)
      ? "its value cannot be decoded"
      : "this node lacks the key with which it is encrypted. Try an older server"
  }

  /// Kubernetes stores CRDs and APIServices as JSON, too, but in a version that it does not serve.
  private static func isStoredAsServed(_ object: ObjectChange) -> Bool {
    let converted = [ObjectKey.definitions, "apiservices.apiregistration.k8s.io"]
    return StoredObject.isJSON(object.value) && !converted.contains(object.key.parts.resource)
  }

  /// Decodes values, several of one object too. Those that cannot be read are nil.
  package func decode(_ objects: [ObjectChange]) async throws -> [JSONValue?] {
    var keys: Set<ObjectKey> = []
    var stored: [ObjectChange] = []
    for var object in objects where canRead(object) && !Self.isStoredAsServed(object) {
      // A list takes the names from the values, so further versions can lie beside the first.
      if !keys.insert(object.key).inserted {
        object.key = ObjectKey("\(object.key.text)~\(object.revision)")
      }
      stored.append(object)
    }
    var listed: [String: JSONValue] = [:]
    if let newest = stored.map(\.revision).max() {
      let resources = Dictionary(grouping: stored.map(\.key), by: \.parts.resource)
      listed = try await PastServer.with(stored, at: newest, programs: programs, settings) {
        server in
        resources.reduce(into: [:]) { listed, entry in
          let (resource, keys) = entry
          // One object can spoil a list. Callers name those that are missing in the end.
          let items =
            (try? server.list(resource))
            ?? keys.flatMap { (try? server.list(resource, only: $0)) ?? [] }
          for item in items {
            let metadata = item["metadata"]
            let key = ObjectKey(
              resource, in: metadata["namespace"].text, named: metadata["name"].text)
            listed["\(key.text)~\(metadata["resourceVersion"].text)"] = item
          }
        }
      }
    }
    return objects.map { object in
      Self.isStoredAsServed(object)
        ? try? JSONText(object.value).decode(JSONValue.self)
        : listed["\(object.key.text)~\(object.revision)"]
    }
  }
}
