import Basics
package import Membership

/// The imported images of a cluster: what `muster images list -o json` prints.
package struct ImageList: Encodable, Sendable {
  package struct Row: Encodable, Sendable {
    var name: String
    /// The SHA-256 of the archive that it came in, and the bytes of that.
    var archive: String
    var size: Int64
    var architectures: [String]
  }

  var schemaVersion = 1
  var images: [Row]

  package init(_ cluster: Cluster) {
    let archives = Tarball.all(in: cluster.setup.settings.mapValues(\.value))
    images = archives.filter { $0.key.hasPrefix(SettingKey.image) }.map { key, archive in
      Row(
        name: String(key.trimmingPrefix(SettingKey.image)), archive: "\(archive.digest)",
        size: archive.size, architectures: archive.architectures)
    }.sorted { $0.name < $1.name }
  }

  /// The text for people.
  package var pretty: String {
    guard !images.isEmpty else {
      return "No image was imported. See: muster images import --help\n"
    }
    let rows = images.map { row in
      [
        escapedForDisplay(row.name), row.architectures.joined(separator: ","),
        String(row.archive.prefix(12)), Tarball.text(ofSize: row.size),
      ]
    }
    return TextTable(header: ["IMAGE", "PROCESSORS", "ARCHIVE", "SIZE"], rows: rows).render()
  }
}
