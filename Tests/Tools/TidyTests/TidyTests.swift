import Foundation
import Testing

/// Applies the rules to this package. Each rule is first tried on code that violates it, to show
/// that it works.
@Suite struct TidyTests {
  struct SourceRule: Sendable, CustomTestStringConvertible {
    let testDescription: String
    let files: @Sendable () -> [SourceFile]
    let check: @Sendable (SourceFile) -> [RuleViolation]
    /// Code that violates the rule on each line that ends in `bad`.
    let badCode: String
  }

  static let rules = [
    SourceRule(
      testDescription: "A target imports only what the manifest gives it",
      files: { PackageFiles.swiftFiles }, check: SourceRules.imports,
      badCode: """
        import Membership
        import Foundation  // bad
        package import struct Raft.Entry  // bad
        // import Raft
        let text = "import Raft"
        """),
    SourceRule(
      testDescription: "Only the impure targets read clocks and random numbers",
      files: { PackageFiles.swiftFiles }, check: SourceRules.clocksAndRandomness,
      badCode: """
        let now = Date()  // bad
        let clock = ContinuousClock()  // bad
        let id = Int.random(in: 0...1)  // bad
        let fair = Int.random(in: 0...1, using: &generator)
        let text = "Date()"
        """),
    SourceRule(
      testDescription: "Code that bypasses Swift's safety checks has a comment with the reason",
      files: { PackageFiles.swiftFiles }, check: SourceRules.escapes,
      badCode: """
        final class Box: @unchecked Sendable {}  // bad
        final class Lock: @unchecked Sendable {}  // guarded by a mutex
        let value = try! parse()  // bad
        try!  // bad
        let name = value as! String  // bad
        let other = value as? String
        func has!(_ x: Int) {}
        """),
    SourceRule(
      testDescription: "Only the targets that wrap C libraries use pointers",
      files: { PackageFiles.swiftFiles }, check: SourceRules.pointers,
      badCode: """
        bytes.withUnsafeBytes { $0.count }  // bad
        let pointer: OpaquePointer  // bad
        let text = "Unsafe"
        """),
    SourceRule(
      testDescription: "Targets share declarations by package access",
      files: { PackageFiles.swiftFiles }, check: SourceRules.access,
      badCode: """
        public struct Thing {}  // bad
        open class Base {}  // bad
        guard let open = value else { return }
        package struct Other {}
        let words = "public struct"
        """),
    SourceRule(
      testDescription: "Lines have at most 100 columns",
      files: { PackageFiles.swiftFiles }, check: SourceRules.lineLengths,
      badCode: """
        let short = 1
        \(String(repeating: "/", count: 120)) // bad
        """),
    SourceRule(
      testDescription: "Names are meaningful",
      files: { PackageFiles.swiftFiles }, check: SourceRules.names,
      badCode: """
        struct NodeManager {}  // bad
        final class IOUtils {}  // bad
        enum Implicit {}
        struct Utilization {}
        let manager = FileManager.default
        """),
    SourceRule(
      testDescription: "A keeper's name ends in Keeper",
      files: { PackageFiles.swiftFiles }, check: SourceRules.keeperNames,
      badCode: """
        struct SwapWatch: Keeper {}  // bad
        package struct Restorer: FeatureOperation, Keeper {  // bad
        extension Sweeper: Keeper {}  // bad
        struct SwapKeeper: Keeper {}
        struct Loop<Work: Keeper>: NodeService {}
        struct Bench { let keeper: any Keeper }
        """),
    SourceRule(
      testDescription: "There are no reminders of unfinished work",
      files: { PackageFiles.textFiles }, check: SourceRules.leftovers,
      badCode: """
        let x = 1  // \("TO" + "DO") bad
        let host = "xxx"
        """),
  ]

  @Test("Rule", arguments: rules)
  func isFollowed(_ rule: SourceRule) {
    let planted = SourceFile(path: "Sources/Core/Projections/Planted.swift", text: rule.badCode)
    let expected = planted.lines.filter { $0.text.hasSuffix("bad") }.map(\.number)
    #expect(rule.check(planted).map(\.line) == expected, "the rule misses its violations")

    let files = rule.files()
    #expect(files.count > 20, "the files of the package were not found")
    for violation in files.flatMap(rule.check) { Issue.record("\(violation)") }
  }

  @Test("A target uses only targets before it, and a pure one only pure ones")
  func targetsAreOrdered() {
    let targets = Architecture.targets
    #expect(targets.count > 20, "the targets of the manifest were not found")
    let pure = targets.filter(\.isPure).map(\.name)
    #expect(Set(pure).isSuperset(of: ["Raft", "Membership", "Projections", "Rules"]))
    let pureModules = Set(pure + ["DequeModule", "HashTreeCollections", "SwiftProtobuf"])
    for (position, target) in targets.enumerated() {
      let later = target.uses.intersection(targets[position...].map(\.name))
      #expect(later.isEmpty, "Package.swift: \(target.name) uses \(later), which stand after it")
      let usable = Architecture.usableModules[target.name, default: []]
      #expect(!target.isPure || usable.isSubset(of: pureModules), "\(target.name)")
    }
  }

  @Test("Tasks have owners, services see only what they read, and routes are declared once")
  func wordsAreConfined() {
    let code = """
      Task { await work() }
      let node: RunningNode
      let path = "/v1/status"
      tasks.addTask { await clock.sleep(pause) }  // "/v1/status"
      """
    let planted = SourceFile(path: "Sources/Agent/Services/Planted.swift", text: code)
    #expect(SourceRules.confined(planted).map(\.line) == [1, 2, 3])
    for violation in PackageFiles.swiftFiles.flatMap(SourceRules.confined) {
      Issue.record("\(violation)")
    }
  }

  @Test("Settings are not compared as text")
  func settingsAreTyped() {
    let code = """
      let isOn = settings["probes"] == "on"
      let mayDeny = setup[key] != "off"
      let begins = changes.contains(Setting(key, "on"))
      let isHardened = setup[\\.hardening]  // not == "on"
      """
    let planted = SourceFile(path: "Sources/Core/Projections/Planted.swift", text: code)
    #expect(SourceRules.confined(planted).map(\.line) == [1, 2, 3])
  }

  @Test("No feature uses another one, or the running node")
  func featuresAreApart() {
    #expect(Architecture.features.count >= 4)
    for target in Architecture.targets where Architecture.features.contains(target.name) {
      #expect(
        target.uses.isDisjoint(with: Architecture.features + ["Agent"]), "\(target.name)")
    }
  }

  @Test("An error of a call that waits is dropped only with a reason")
  func droppedErrorsHaveReasons() {
    let code = "try? await ask()\n// It is asked again.\ntry? await ask()"
    let planted = SourceFile(path: "Sources/Agent/Services/Planted.swift", text: code)
    #expect(SourceRules.droppedErrors(planted).map(\.line) == [1])
    for violation in PackageFiles.swiftFiles.flatMap(SourceRules.droppedErrors) {
      Issue.record("\(violation)")
    }
  }

  @Test("Two types never share a name")
  func typeNamesAreUnique() {
    var places: [String: [String]] = [:]
    let type = /(?:\w+ )*(?:struct|class|enum|actor|protocol|typealias) (\w+)/
    for file in PackageFiles.swiftFiles where file.target != nil {
      // Nested types have an indentation, and the name of the outer one before theirs.
      for line in file.lines where !line.code.hasPrefix(" ") {
        guard let name = line.code.prefixMatch(of: type)?.1 else { continue }
        places[String(name), default: []].append("\(file.path):\(line.number)")
      }
    }
    #expect(places.count > 100, "the types were not found")
    for (name, places) in places { #expect(places.count == 1, "\(name): \(places)") }
  }

  @Test("Generated code is in one folder and marked as generated")
  func generatedCodeIsMarked() throws {
    let directory = "Sources/Core/Replication/Schema/Generated/"
    let generated = PackageFiles.textFiles.filter(\.isGenerated)
    #expect(!generated.isEmpty)
    for file in generated {
      #expect(
        file.path.hasPrefix(directory), "\(file.path):1: generated code belongs in \(directory)")
      #expect(file.lines.prefix(2).map(\.text).contains("// swift-format-ignore-file"))
    }
  }
}
