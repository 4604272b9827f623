package import Membership
import Platform

/// What a tar file of `docker save`, or one in the OCI layout, has in it.
package struct ImageTarball: Sendable {
  /// The names that containerd gives its images.
  package private(set) var names: [ImageName] = []
  /// The processors for which it has every image.
  package private(set) var architectures: [String] = []

  private struct DockerImage: Decodable {
    var config: String
    var tags: [String]?
    var layers: [String]

    enum CodingKeys: String, CodingKey {
      case config = "Config"
      case tags = "RepoTags"
      case layers = "Layers"
    }
  }

  private struct Descriptor: Decodable {
    var digest: String
    var annotations: [String: String]?

    var member: String { "blobs/" + digest.replacing(":", with: "/") }
  }

  /// An index or a manifest.
  private struct Listing: Decodable {
    var manifests: [Descriptor]?
    var config: Descriptor?
    var layers: [Descriptor]?
  }

  private struct Configuration: Decodable {
    var architecture: String?
    var os: String?
  }

  /// The members of a tar file, which is never unpacked.
  private struct Members {
    let path: String
    /// The spelling of each name in the file, which may begin with `./`.
    let spellings: [String: String]

    init(_ path: String) async throws {
      self.path = path
      let listing: String
      do {
        listing = try await LocalMachine.run(["tar", "--force-local", "-tf", path], .patient)
      } catch {
        throw ImageTarball.refusal("it is cut off, or no tar file (\(error))")
      }
      spellings = listing.split(separator: "\n").reduce(into: [:]) {
        $0[String($1.trimmingPrefix("./"))] = String($1)
      }
    }

    func has(_ name: String) -> Bool { spellings[name] != nil }

    func read<Value: Decodable>(_ name: String) async throws -> Value {
      guard let member = spellings[name] else {
        throw ImageTarball.refusal("it lacks \(quoted(name)), so it is cut off or has no image")
      }
      let text: String
      do {
        text = try await LocalMachine.run(
          ["tar", "--force-local", "-xOf", path, "--occurrence", "--", member], .patient)
      } catch {
        throw ImageTarball.refusal("its \(quoted(name)) cannot be read (\(error))")
      }
      do {
        return try JSON.decode(Value.self, Array(text.utf8))
      } catch {
        throw ImageTarball.refusal("its \(quoted(name)) cannot be read")
      }
    }
  }

  private static let nameLimit = 100
  /// Every pod begins with such an image.
  private static let reservedPrefix = "localhost/muster/"

  /// Reads a file without compression.
  /// - Throws: `Failure` unless it has whole images for Linux, with names.
  package init(at path: String) async throws {
    let members = try await Members(path)
    var images: [(names: [String], processors: Set<String>)] = []
    if members.has("oci-layout") {
      let index: Listing = try await members.read("index.json")
      for entry in (index.manifests ?? []).prefix(Self.nameLimit + 1) {
        guard let name = Self.name(of: entry) else { continue }
        images.append(([name], try await Self.processors(of: entry, in: members, depth: 3)))
      }
    } else {
      let listed: [DockerImage] = try await members.read("manifest.json")
      for image in listed.filter({ $0.tags?.isEmpty == false }).prefix(Self.nameLimit + 1) {
        let found = try await Self.processors(image.config, layers: image.layers, in: members)
        images.append((image.tags ?? [], found))
      }
    }
    try take(images)
  }

  private mutating func take(_ images: [(names: [String], processors: Set<String>)]) throws {
    guard let first = images.first else {
      throw Self.refusal("it has no image with a name; save one by its name, not by its id")
    }
    for text in images.flatMap(\.names).sorted() {
      guard let name = ImageName(text), Self.hasLowerCasePath(name) else {
        throw Self.refusal("\(quoted(text)) is no name of an image")
      }
      guard !name.description.hasPrefix(Self.reservedPrefix) else {
        throw Self.refusal("the name \(name) belongs to muster")
      }
      guard !names.contains(name) else { throw Self.refusal("it has two images called \(name)") }
      names.append(name)
    }
    guard names.count <= Self.nameLimit else {
      throw Self.refusal("it has more than \(Self.nameLimit) images")
    }
    if let broken = images.first(where: \.processors.isEmpty) {
      throw Self.refusal("it is cut off, or \(quoted(broken.names[0])) is no image for Linux")
    }
    architectures = images.reduce(first.processors) { $0.intersection($1.processors) }.sorted()
    guard !architectures.isEmpty else {
      throw Self.refusal("its images are for different processors; save them separately")
    }
  }

  private static func hasLowerCasePath(_ name: ImageName) -> Bool {
    !name.description.drop { $0 != "/" }.prefix { $0 != ":" }.contains(where: \.isUppercase)
  }

  /// containerd takes these names as they are, so Kubernetes finds only full ones.
  private static func name(of entry: Descriptor) -> String? {
    ["io.containerd.image.name", "org.opencontainers.image.ref.name"]
      .compactMap { entry.annotations?[$0] }.first { ImageName($0)?.description == $0 }
  }

  /// An index may name processors whose files were not saved.
  private static func processors(of entry: Descriptor, in members: Members, depth: Int) async throws
    -> Set<String>
  {
    guard depth > 0, members.has(entry.member) else { return [] }
    let listing: Listing = try await members.read(entry.member)
    if let config = listing.config {
      let layers = (listing.layers ?? []).map(\.member)
      return try await processors(config.member, layers: layers, in: members)
    }
    var found: Set<String> = []
    for child in (listing.manifests ?? []).prefix(32) {
      found.formUnion(try await processors(of: child, in: members, depth: depth - 1))
    }
    return found
  }

  private static func processors(_ config: String, layers: [String], in members: Members)
    async throws -> Set<String>
  {
    guard ([config] + layers).allSatisfy(members.has) else { return [] }
    let configuration: Configuration = try await members.read(config)
    guard configuration.os == "linux", let name = configuration.architecture,
      Tarball.isArchitecture(name)
    else { return [] }
    return [name]
  }

  private static func refusal(_ reason: String) -> Failure {
    Failure("\(reason). Make the archive like this: docker save -o web.tar web:1.0", .usage)
  }
}
