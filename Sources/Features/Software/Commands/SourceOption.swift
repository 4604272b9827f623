import ArgumentParser
import Kubernetes
import Membership
import Platform
import Projections

/// Where programs come from.
struct SourceOption: ParsableArguments {
  @Option(
    help: ArgumentHelp(
      "A mirror of the projects' servers, or a directory with such a mirror or with the binaries.",
      valueName: "mirror-or-directory"), completion: .directory)
  var from: String?
  @Option(
    name: .customLong("with"),
    help: ArgumentHelp(
      "Another version of containerd, runc, cni-plugins or coredns, like runc=1.4.5.",
      valueName: "program=version"))
  var choices: [String] = []

  /// Fetches a set, and shows how far it is.
  /// - Parameter begin: see `ProgramSource.begin`.
  func fetch(
    _ version: String?, into store: ProgramStore, after model: ProgramSet? = nil,
    isCopy: Bool = false, begin: (@Sendable (ProgramSet) async throws -> Void)? = nil
  ) async throws -> ProgramSet {
    var prepared = try ProgramSource(from ?? model?.source ?? "", into: store)
    prepared.choices = try choices.map(CompanionChoice.init(parsing:))
    prepared.warn = { Terminal.note("warning: \($0)") }
    prepared.begin = begin
    let source = prepared
    if from?.hasPrefix("http:") == true {
      Terminal.note("note: without https, the digests show damage but not forgery")
    }
    let set = try await FetchDisplay.run {
      try await source.fetch(version, after: model, isCopy: isCopy, progress: $0)
    }
    let support = ReleaseSupport(set.release)
    if support.hasEnded(at: .now), let sentence = support.sentence(at: .now) {
      Terminal.note("warning: \(sentence)")
    }
    return set
  }

  /// Fetches all that a cluster without internet needs into one directory, and returns its path.
  func fetchWithTools(_ version: String?, into store: ProgramStore) async throws -> String {
    let set = try await fetch(version, into: store)
    for pin in Tool.pins {
      do {
        let path = try await FetchDisplay.tool(pin, from: from, into: store)
        try store.add(toolAt: path, as: pin, to: set)
      } catch let failure as Failure where from != nil {
        // An operator's mirror need not have what its cluster does not use.
        Terminal.note("warning: the directory gets no \(pin.rawValue): \(failure)")
      }
    }
    return store.path(of: set)
  }
}
