package import Membership

/// What one node has to import and remove, so that it has the cluster's images.
///
/// An import sets all names in its tarball, also those that a later tarball has taken over or an
/// operator has removed. So each name is noted with the tarball that it last came from.
package struct SharedImages: Sendable {
  /// The digest of the tarball from which each image came.
  package var imported: [String: String]
  /// The names that the runtime has.
  package var present: Set<String> = []
  private let wanted: [String: Tarball]
  private var failures: [Tarball: String] = [:]
  private var attempts = 0

  /// - Parameter settings: the tarballs by their keys.
  package init(_ settings: [String: Tarball], imported: [String: String]) {
    self.imported = imported
    wanted = settings.reduce(into: [:]) {
      $0[String($1.key.trimmingPrefix(SettingKey.image))] = $1.value
    }
  }

  /// Whether there is nothing to check.
  package var isEmpty: Bool { wanted.isEmpty && imported.isEmpty }

  private var lacking: [(key: String, value: Tarball)] {
    wanted.filter { imported[$0.key] != "\($0.value.digest)" || !present.contains($0.key) }
      .sorted { $0.key < $1.key }
  }

  /// Returns the next tarball to import; nil if none is left that may help.
  package mutating func nextTarball() -> Tarball? {
    // Only settings that were written by hand can make tarballs undo one another for ever.
    attempts += 1
    guard attempts <= wanted.count * wanted.count else { return nil }
    return lacking.map(\.value).first { failures[$0] == nil }
  }

  /// Notes that the runtime has taken a tarball with these images.
  package mutating func noteImport(
    of tarball: Tarball, with names: [String], present: Set<String>
  ) {
    self.present = present
    for name in names { imported[name] = "\(tarball.digest)" }
    if lacking.contains(where: { $0.value == tarball }) {
      failures[tarball] = "its archive has no image of that name"
    }
  }

  /// Notes why a tarball was not imported.
  package mutating func noteFailure(of tarball: Tarball, _ reason: String) {
    failures[tarball] = reason
  }

  /// Notes that the runtime cannot be asked. Only what was never imported counts as lacking.
  package mutating func giveUp(because reason: String) {
    present = Set(imported.keys)
    for tarball in wanted.values where failures[tarball] == nil { failures[tarball] = reason }
  }

  /// The images that no setting names any more.
  package var surplus: [String] { imported.keys.filter { wanted[$0] == nil }.sorted() }

  /// Why images are lacking, by the keys of their settings.
  package var problems: [String: String] {
    lacking.reduce(into: [:]) {
      $0[SettingKey.image + $1.key] = failures[$1.value] ?? "another archive replaces it"
    }
  }
}
