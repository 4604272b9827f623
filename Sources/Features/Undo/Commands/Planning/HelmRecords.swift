// What an undo has to know about Helm, which records each revision of a release in a Secret.

package import UndoFeature

extension ObjectKey {
  /// The release and its revision, if this is such a record.
  package var helmRecord: (release: String, revision: String)? {
    let prefix = "sh.helm.release.v1."
    let name = parts.name.dropFirst(prefix.count)
    guard isSecret, parts.name.hasPrefix(prefix), let dot = name.lastIndex(of: ".") else {
      return nil
    }
    return (String(name[..<dot]), String(name[dot...].dropFirst(2)))
  }
}

extension StoredObject {
  /// The release that has installed it; nil if Helm has not.
  var helmRelease: (name: String, namespace: String)? {
    guard let name = metadata.annotations?["meta.helm.sh/release-name"],
      let namespace = metadata.annotations?["meta.helm.sh/release-namespace"]
    else { return nil }
    return (name, namespace)
  }

  /// Helm writes that into a record before it deletes anything. With it, the release can be neither
  /// upgraded nor installed.
  var isUninstalling: Bool { metadata.labels?["status"] == "uninstalling" }
}
