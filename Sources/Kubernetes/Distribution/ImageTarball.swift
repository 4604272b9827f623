import Basics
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

  /// The files in an archive.
  struct Members {
    let names: Set<String>
    let content: (String) async throws -> [UInt8]

    func has(_ name: String) -> Bool { names.contains(name) }

    func read<Value: Decodable>(_ name: String) async throws -> Value {
      guard has(name) else {
        throw ImageTarball.refusal("it lacks \(quoted(name)), so it is cut off or has no image")
      }
      let bytes = try await content(name)
      do { return try JSON.decode(Value.self, bytes) } catch {
        throw ImageTarball.refusal("its \(quoted(name)) cannot be read")
      }
    }
  }

  private static let nameLimit = 100
  /// Every pod begins with such an image.
  private static let reservedPrefix = "localhost/muster/"

  /// - Throws: `Failure` unless it has whole images for Linux, with names.
  init(_ members: Members) async throws {
    var images: [(names: [String], processors: Set<String>)] = []
    if members.has("oci-layout") {
      let index: Listing = try await members.read("index.json")
      var known: [String: Set<String>] = [:]
      for entry in (index.manifests ?? []).prefix(Self.nameLimit + 1) {
        guard let name = Self.name(of: entry) else { continue }
        images.append(([name], try await Self.processors(of: entry, in: members, depth: 3, &known)))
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
      throw Self.refusal(
        "it has no image with a name; save one by its name, not by its id. For skopeo, that is "
          + "oci-archive:FILE:NAME:TAG")
    }
    for text in images.flatMap(\.names).sorted().prefix(Self.nameLimit + 1) {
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

  /// The second annotation may be a mere tag, like `latest`.
  private static func name(of entry: Descriptor) -> String? {
    ["io.containerd.image.name", "org.opencontainers.image.ref.name"]
      .compactMap { entry.annotations?[$0] }.first { $0.contains(":") || $0.contains("/") }
  }

  /// An index may name processors whose files were not saved.
  /// - Parameter known: the results so far. An index may name a file many times, and itself.
  private static func processors(
    of entry: Descriptor, in members: Members, depth: Int, _ known: inout [String: Set<String>]
  ) async throws -> Set<String> {
    if let found = known[entry.member] { return found }
    guard depth > 0, members.has(entry.member) else { return [] }
    let listing: Listing = try await members.read(entry.member)
    var found: Set<String> = []
    if let config = listing.config {
      let layers = (listing.layers ?? []).map(\.member)
      found = try await processors(config.member, layers: layers, in: members)
    } else {
      for child in (listing.manifests ?? []).prefix(32) {
        found.formUnion(try await processors(of: child, in: members, depth: depth - 1, &known))
      }
    }
    known[entry.member] = found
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

  static func refusal(_ reason: String) -> Failure {
    Failure("\(reason). Make the archive like this: docker save -o web.tar web:1.0", .usage)
  }
}
