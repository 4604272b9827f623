import Basics
import Kubernetes
import Membership
import Platform

/// A container runtime in memory.
final class FakeImporter: ImageImporter {
  /// The marks of the archives that wait, by name.
  let archives = Shared<[String: String]>([:])
  let attempts = Shared<[String]>([])
  let isBroken = Shared(false)
  /// The path from which each image came. A path lists its images with blanks between them.
  let images = Shared<[String: String]>([:])
  private let notes = Shared<[String: String]>([:])
  private let plugins = Shared<Digest?>(nil)

  var waiting: [(name: String, mark: String)] { archives.value.map { ($0.key, $0.value) } }
  var sharedImages: [String: String] { notes.value }
  var pluginTarball: Digest? { plugins.value }

  func mendPauseImage() {}
  func findLostImages() {}

  func ensurePauseImage() throws {
    if isBroken.value { throw Failure("no answer") }
  }

  func add(_ name: String, mark: String) throws {
    attempts.withLock { $0.append(mark) }
    if mark == "damaged" { throw Failure("no archive") }
    archives.withLock { $0[name] = nil }
  }

  func load(_ path: String) {
    images.withLock { images in
      for name in path.split(separator: " ") { images[String(name)] = path }
    }
  }

  func names() -> Set<String> { Set(images.value.keys) }
  func remove(_ name: String) { images.withLock { $0[name] = nil } }
  func note(sharedImages: [String: String]) { notes.replace(by: sharedImages) }
  func installPlugins(from path: String, digest: Digest) { plugins.replace(by: digest) }
  func removePlugins() { plugins.replace(by: nil) }
}
