import Basics
import Membership
import Platform

/// A directory with the programs of one release of Kubernetes.
struct ProgramDirectory: Sendable {
  let path: String
  let release: KubernetesRelease
  /// The components that it has for the node's role, in their order.
  let components: [Component]
  /// The components whose programs muster is still fetching.
  let awaited: [Component]
  private let files: [Component: FileStatus]

  /// Asks each program for its version.
  /// - Parameters:
  ///   - expected: the programs that may arrive later.
  ///   - earlier: the last reading of the directory. Programs that are still the same are not
  ///     asked.
  /// - Throws: `Failure` that says what is wrong with the directory.
  init(
    _ path: String, for role: NodeRole, launcher: any ComponentLauncher,
    expecting expected: [Component] = [], after earlier: ProgramDirectory? = nil
  ) async throws {
    let files = Self.files(in: path)
    let wanted = Component.all(for: role)
    let found = wanted.filter { files[$0] != nil }
    let awaited = found.isEmpty ? [] : wanted.filter { files[$0] == nil && expected.contains($0) }
    // Some network plugins replace kube-proxy.
    let missing = wanted.filter { !(found + awaited).contains($0) && $0 != .proxy }.map(\.rawValue)
    guard missing.isEmpty else {
      throw Failure(
        "\(path) has no \(joinedList(missing, "and")); put the official binaries of one release "
          + "there")
    }
    let releases = await Self.releases(of: found) { component in
      if let earlier, earlier.files[component] == files[component] { return earlier.release }
      return try await launcher.release(of: "\(path)/\(component.rawValue)")
    }
    let first = try releases[0].get()
    for (component, answer) in zip(found, releases) {
      let other = try answer.get()
      guard other == first else {
        throw Failure(
          "\(path) has \(found[0].rawValue) \(first), but \(component.rawValue) \(other); put the "
            + "binaries of one release there")
      }
    }
    guard first.minor >= KubernetesRelease.oldestMinor else {
      let oldest = KubernetesRelease.oldestMinor
      throw Failure("\(path) has Kubernetes \(first); muster runs 1.\(oldest) and later")
    }
    let companions = Component.companions.filter { files[$0] != nil }
    self.path = path
    self.files = files
    self.awaited = awaited
    release = first
    components = Component.allCases.filter((found + awaited + companions).contains)
  }

  /// Asks all programs at once, and returns their answers in the same order.
  private static func releases(
    of components: [Component],
    _ ask: @escaping @Sendable (Component) async throws -> KubernetesRelease
  ) async -> [Result<KubernetesRelease, any Error>] {
    await withTaskGroup(of: (place: Int, answer: Result<KubernetesRelease, any Error>).self) {
      questions in
      for (place, component) in components.enumerated() {
        questions.addTask {
          do { return (place, .success(try await ask(component))) } catch {
            return (place, .failure(error))
          }
        }
      }
      let answers = await questions.reduce(into: []) { $0.append($1) }
      return answers.sorted { $0.place < $1.place }.map(\.answer)
    }
  }

  /// Whether a program was replaced, added or removed since they were asked.
  var hasChanged: Bool { Self.files(in: path) != files }

  /// Has a program parse flags without running, and throws its objection.
  func requireKnown(_ flags: ComponentFlags, by component: Component) async throws {
    guard !flags.all.isEmpty else { return }
    let program = "\(path)/\(component.rawValue)"
    let answer = try await LocalMachine.attempt([program] + flags.arguments + ["--version"])
    guard answer.code != 0 else { return }
    let lines = answer.complaint.split(separator: "\n")
    let line = lines.last { $0.hasPrefix("Error: ") || $0.contains(" err=") } ?? lines.last ?? ""
    let subject = "\(component.rawValue) \(release)"
    guard let unknown = line.firstRange(of: "unknown flag: --") else {
      let words = line[(line.firstRange(of: " err=")?.upperBound ?? line.startIndex)...]
        .trimmingPrefix("Error: ").prefix(400)
      throw Failure("\(subject) says: \(escapedForDisplay(String(words)))", .usage)
    }
    func name(_ text: Substring) -> String {
      String(text.prefix { $0.isLetter || $0.isNumber || $0 == "-" })
    }
    let known = try await LocalMachine.attempt([program, "--help"]).text.split(separator: "\n")
      .map { $0.drop(while: \.isWhitespace) }.filter { $0.hasPrefix("-") }
      .compactMap { line in line.firstRange(of: "--").map { name(line[$0.upperBound...]) } }
    let typed = name(line[unknown.upperBound...])
    let near = nearest(typed, in: known).first.map { "; did you mean \(component.rawValue).\($0)?" }
    throw Failure("\(subject) has no flag --\(typed)\(near ?? "")", .usage)
  }

  private static func files(in path: String) -> [Component: FileStatus] {
    Component.allCases.reduce(into: [:]) {
      $0[$1] = FileStatus("\(path)/\($1.rawValue)", followingLinks: true)
    }
  }
}
