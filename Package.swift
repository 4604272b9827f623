// swift-tools-version:6.2
// The targets of muster, the lowest first. A target may import those that it lists, and all that
// they may import. Sources/README.md has the map.
import Foundation
import PackageDescription

// tools/common sets these variables. Without them, the warnings of a newer compiler stop no build,
// and `swift test` starts no agent.
let hasWarningsAsErrors = Context.environment["BUILD_WARNINGS_AS_ERRORS"] == "yes"
let hasIntegrationTests = Context.environment["BUILD_INTEGRATION_TESTS"] == "yes"
// The searches of minutes need an optimised build, which is quick only without the agent.
let hasOnlySearches = Context.environment["BUILD_ONLY_SEARCHES"] == "yes"

let language: [SwiftSetting] = [
  .swiftLanguageMode(.v6),
  .enableUpcomingFeature("ExistentialAny"),
  .enableUpcomingFeature("InternalImportsByDefault"),
  .enableUpcomingFeature("MemberImportVisibility"),
]
let settings = language + (hasWarningsAsErrors ? [.treatAllWarnings(as: .error)] : [])

/// The modules of other packages.
let modules = [
  "async-http-client": ["AsyncHTTPClient"],
  "hummingbird": ["Hummingbird", "HummingbirdCore", "HummingbirdTLS"],
  "swift-argument-parser": ["ArgumentParser"],
  "swift-asn1": ["SwiftASN1"],
  "swift-certificates": ["X509"],
  "swift-collections": ["DequeModule", "HashTreeCollections"],
  "swift-crypto": ["Crypto", "CryptoExtras"],
  "swift-http-types": ["HTTPTypes"],
  "swift-log": ["Logging"],
  "swift-nio": ["NIOCore", "NIOFoundationEssentialsCompat", "NIOHTTP1", "NIOPosix", "NIOTLS"],
  "swift-nio-extras": ["NIOHTTPTypes"],
  "swift-nio-http2": ["NIOHPACK", "NIOHTTP2"],
  "swift-nio-ssl": ["NIOSSL"],
  "swift-protobuf": ["SwiftProtobuf"],
  "swift-service-lifecycle": ["ServiceLifecycle", "UnixSignals"],
]

func dependencies(_ names: [String]) -> [Target.Dependency] {
  names.map { name in
    let owner = modules.first { $0.value.contains(name) }?.key
    return owner.map { .product(name: name, package: $0) } ?? .target(name: name)
  }
}

/// Returns the directories of one kind in some features.
func parts(_ kind: String, of features: [String]) -> [String] {
  features.map { "Features/\($0)/\(kind)" }
}

extension Target {
  /// Has the target compile some directories of the features, too. SwiftPM then wants the common
  /// parent as its path, and all else below that excluded.
  func adding(_ parts: [String]) throws -> Target {
    let steps = (path ?? "").split(separator: "/")
    let root = String(steps[0])
    let own = steps.dropFirst().joined(separator: "/")
    let wanted = [own] + parts
    func others(below parent: String) throws -> [String] {
      let directory = "\(Context.packageDirectory)/\(root)/\(parent)"
      return try FileManager.default.contentsOfDirectory(atPath: directory).flatMap { name in
        let path = parent + name
        if wanted.contains(path) || name.hasPrefix(".") { return [String]() }
        return wanted.contains { $0.hasPrefix(path + "/") } ? try others(below: path + "/") : [path]
      }
    }
    exclude = try exclude.map { "\(own)/\($0)" } + others(below: "")
    path = root
    sources = wanted
    return self
  }
}

func library(
  _ name: String, _ path: String, _ uses: [String] = [], exclude: [String] = [],
  embed: [String] = []
) -> Target {
  .target(
    name: name, dependencies: dependencies(uses), path: path, exclude: exclude,
    resources: embed.isEmpty ? nil : embed.map { .embedInCode($0) }, swiftSettings: settings)
}

func program(_ name: String, _ path: String, _ uses: [String], packageAccess: Bool = true) -> Target
{
  .executableTarget(
    name: name, dependencies: dependencies(uses), path: path, packageAccess: packageAccess,
    swiftSettings: settings)
}

/// The last directory of the path is the name.
func tests(_ path: String, _ uses: [String] = [], exclude: [String] = []) -> Target {
  .testTarget(
    name: URL(fileURLWithPath: path).lastPathComponent,
    dependencies: dependencies(uses + ["TestProcess"]), path: path, exclude: exclude,
    swiftSettings: settings)
}

/// Values and rules, without I/O, clocks or randomness. The simulator runs what production runs.
let pure: [Target] = [
  // Orders opaque payloads. A library for other packages, so its public declarations follow
  // semantic versioning.
  library("Raft", "Sources/Core/Raft"),
  // Times, addresses, digests, text and metrics. Never knows a cluster.
  library("Basics", "Sources/Base/Basics"),
  // The events, and their rules: `Cluster.decide` and `evolve`. Never knows Raft or a view.
  try library("Membership", "Sources/Core/Membership", ["Basics", "HashTreeCollections"])
    .adding(
      parts(
        "State",
        of: [
          "Failover", "LoadBalancers", "Network", "Notifications", "Software", "Undo", "Volumes",
        ])),
  // Views of a state, like `HighAvailability` and provider.yaml. Never knows a log.
  try library("Projections", "Sources/Core/Projections", ["Membership"])
    .adding(parts("Views", of: ["Failover", "LoadBalancers", "Network", "Software", "Volumes"])),
  // The objects of Kubernetes as a `Store`. Never knows Raft or a disk, only `DurableRecords`.
  library("Datastore", "Sources/Datastore/Store", ["Basics"]),
  // A node as a value (`Replica`, `DatastoreReplica`), and the bytes of its events and messages.
  library(
    "Replication", "Sources/Core/Replication",
    ["Datastore", "Projections", "Raft", "DequeModule", "SwiftProtobuf"], exclude: ["Schema/Protos"]
  ),
  // What Kubernetes and the machines should have, given the log. Never knows a client.
  try library("Rules", "Sources/Rules", ["Projections"], exclude: ["README.md"])
    .adding(
      parts(
        "Rules",
        of: ["Failover", "Ingress", "LoadBalancers", "Network", "Notifications", "Volumes"])),
  // Whole clusters as values, with faults drawn from a seed.
  library("Simulator", "Sources/Simulation/Simulator", ["Replication", "Rules"]),
]

let impure: [Target] = [
  // System calls that Swift lacks.
  .target(name: "CLinux", path: "Sources/Base/CLinux"),
  .systemLibrary(name: "CLMDB", path: "Sources/Base/CLMDB", providers: [.apt(["liblmdb-dev"])]),
  // Yams would bring 45 MB of ICU.
  .systemLibrary(name: "CYAML", path: "Sources/Base/CYAML", providers: [.apt(["libyaml-dev"])]),
  .systemLibrary(name: "CZlib", path: "Sources/Base/CZlib", providers: [.apt(["zlib1g-dev"])]),
  // Files, `LocalMachine`, clocks, random numbers and `Failure`, and the C libraries made safe.
  library(
    "Platform", "Sources/Base/Platform",
    [
      "Basics", "CLMDB", "CLinux", "CYAML", "CZlib", "Logging", "NIOCore", "NIOPosix",
      "UnixSignals",
    ]),
  // Keys, TLS, the links between servers, and a TCP proxy. Never knows Raft or Membership.
  library(
    "Transport", "Sources/Base/Transport",
    ["Platform", "Crypto", "NIOSSL", "NIOTLS", "SwiftASN1", "X509"]),
  // Entries, votes, hashes and checkpoints in LMDB. Never knows what a payload means.
  library("EventLog", "Sources/Core/EventLog", ["Platform", "Raft", "Crypto"]),
  // Answers about any moment of a `HistorySource`. Never has a clock or a rule of its own.
  library(
    "Replay", "Sources/Core/Replay", ["EventLog", "Replication"],
    embed: ["Page/timeline.html", "Page/timeline.css", "Page/timeline.js"]),
  // Runs a `DatastoreReplica` with its files, its threads and etcd's API.
  library(
    "DatastoreServer", "Sources/Datastore/Server",
    ["Platform", "Replication", "NIOHPACK", "NIOHTTP1", "NIOHTTP2", "NIOSSL"]),
  // What the agent and the commands know of a node: its files, options, routes and hooks.
  library(
    "NodeKit", "Sources/Node",
    [
      "DatastoreServer", "Replay", "Rules", "Transport", "AsyncHTTPClient", "HummingbirdTLS",
      "NIOFoundationEssentialsCompat",
    ]),
  // Routes, tunnel and firewall for the pods of one node. Never knows the log, only a `RangeTable`.
  library("PodNetwork", "Sources/Features/Network/Kernel", ["NodeKit"]),
  // Fetches, runs and calls the programs of Kubernetes. Never knows the log, only a `ComponentHost`
  // and a `ControllerHost`.
  library("Kubernetes", "Sources/Kubernetes", ["PodNetwork"]),
  // What features are made of: `Keeper` and its loop, the `ConditionBoard`, jobs, and `NodeAccess`.
  library("FeatureKit", "Sources/Features/Kit", ["Kubernetes"]),
  // The routes, keepers and errands of the features. None knows `RunningNode` or another feature.
  library("IngressFeature", "Sources/Features/Ingress/Agent", ["FeatureKit"]),
  library("NetworkFeature", "Sources/Features/Network/Agent", ["FeatureKit"]),
  library("NotificationsFeature", "Sources/Features/Notifications/Agent", ["FeatureKit"]),
  library("SoftwareFeature", "Sources/Features/Software/Agent", ["FeatureKit"]),
  library("UndoFeature", "Sources/Features/Undo/Agent", ["FeatureKit"]),
  library("VolumesFeature", "Sources/Features/Volumes/Agent", ["FeatureKit"]),
  // The acts of a node's life, each with its rules, steps and messages. Never knows `RunningNode`.
  library("Lifecycle", "Sources/Agent/Lifecycle", ["Kubernetes"]),
  // The process that runs a node.
  try library(
    "Agent", "Sources/Agent",
    [
      "IngressFeature", "Lifecycle", "NetworkFeature", "NotificationsFeature", "SoftwareFeature",
      "UndoFeature", "VolumesFeature", "HTTPTypes", "Hummingbird", "HummingbirdCore",
      "NIOHTTPTypes", "ServiceLifecycle",
    ], exclude: ["Lifecycle", "README.md"]
  )
  .adding(parts("Services", of: ["Failover", "LoadBalancers", "Software", "Volumes"])),
  // The commands, the doctor, and what else runs beside the agent.
  try program("muster", "Sources/Commands", ["Agent", "ArgumentParser", "CryptoExtras"])
    .adding(
      parts("Checks", of: ["Network", "Volumes"])
        + parts("Commands", of: ["Failover", "Network", "Software", "Undo", "Volumes"])),
  // Without package access, it sees Raft as other packages do.
  program("raft-example", "Sources/Simulation/raft-example", ["Raft"], packageAccess: false),
]

/// What the searches need, too.
let support: [Target] = [
  program("muster-sim", "Sources/Simulation/muster-sim", ["Simulator"]),
  .target(name: "TestProcess", path: "Tests/Support/TestProcess"),
  library("TestSupport", "Tests/Support/TestSupport"),
]

/// What `swift test` runs.
let laws: [Target] = [
  .target(name: "Allocations", path: "Tests/Support/Allocations"),
  library("EtcdTestClient", "Tests/Support/EtcdTestClient", ["DatastoreServer"]),
  library("FakeKubernetes", "Tests/Support/FakeKubernetes", ["Kubernetes"]),
  library("Fakes", "Tests/Support/Fakes", ["Platform"]),
  try tests("Tests/Agent/AgentTests", ["Agent", "FakeKubernetes", "Fakes", "TestSupport"])
    .adding(
      parts(
        "Agent", of: ["Failover", "Ingress", "Network", "Notifications", "Software", "Volumes"])),
  tests("Tests/Agent/LifecycleTests", ["Fakes", "Lifecycle"]),
  tests("Tests/Agent/ReadOnlyAPITests", ["Agent"]),
  tests("Tests/Base/LMDBTests", ["Platform", "Raft", "TestSupport"]),
  tests("Tests/Base/MetricsTests", ["Basics"]),
  tests("Tests/Base/TransportTests", ["TestSupport", "Transport"]),
  tests("Tests/Base/YAMLTests", ["Platform"]),
  tests("Tests/Commands/DoctorTests", ["muster"]),
  tests("Tests/Commands/FuzzTests", ["muster"]),
  tests("Tests/Core/CrashTests", ["TestSupport", "datastore-load", "log-load"], exclude: ["Shim"]),
  tests("Tests/Core/EventLogTests", ["EventLog", "TestSupport"]),
  tests(
    "Tests/Core/MembershipTests", ["Membership", "Raft", "TestSupport"],
    exclude: ["RolePolicyOracleTests.swift"]),
  tests("Tests/Core/PeerDataTests", ["EventLog"]),
  tests("Tests/Core/ProjectionsTests", ["Projections", "TestSupport"]),
  tests("Tests/Core/RaftTests", ["Raft"]),
  tests("Tests/Core/ReplayTests", ["Replay", "TestSupport"]),
  tests("Tests/Core/ReplicationTests", ["Allocations", "Simulator", "TestSupport"]),
  tests("Tests/Core/SchemaTests", ["Replication", "TestSupport"]),
  program("log-load", "Tests/Core/log-load", ["EventLog"]),
  tests("Tests/Datastore/EtcdAPITests", ["Allocations", "EtcdTestClient", "muster"]),
  tests("Tests/Datastore/FilesTests", ["DatastoreServer", "TestSupport"]),
  tests("Tests/Datastore/StoreTests", ["DatastoreServer", "TestSupport"]),
  program("datastore-load", "Tests/Datastore/datastore-load", ["DatastoreServer"]),
  tests("Tests/Features/Undo/UndoTests", ["muster"]),
  tests("Tests/Features/Volumes/BackupFileTests", ["muster"]),
  tests("Tests/Kubernetes/ClientTests", ["FakeKubernetes", "Fakes"]),
  tests("Tests/Kubernetes/ComponentsTests", ["Fakes", "muster"]),
  tests("Tests/Kubernetes/WorkerProxyTests", ["Kubernetes"]),
  tests("Tests/Node/NodeTests", ["NodeKit", "TestSupport"]),
  try tests("Tests/Rules/RulesTests", ["FakeKubernetes", "Fakes"])
    .adding(
      parts(
        "Rules",
        of: ["Failover", "Ingress", "LoadBalancers", "Network", "Notifications", "Volumes"])),
  tests("Tests/Simulation/ShortSimulationTests", ["Simulator"]),
  tests("Tests/Tools/TidyTests"),
]

/// What the part `simulation` of tools/test-lanes runs.
let searches: [Target] = [
  tests("Tests/Core/MembershipTests", ["Membership", "Raft", "TestSupport"]),
  tests("Tests/Simulation/DatastoreTests", ["Simulator"]),
  tests("Tests/Simulation/SimulationTests", ["Simulator"]),
]

let integrationTests: [Target] = [
  // These run restic and traefik.
  tests("Tests/Integration/ExternalProgramTests", ["VolumesFeature"]),
  // These run the built program. tools/test gives each suite a process of its own.
  tests("Tests/Integration/ProgramTests", ["EtcdTestClient", "Simulator"]),
]

let others = impure + laws + (hasIntegrationTests ? integrationTests : [])

let package = Package(
  name: "muster",
  platforms: [.macOS(.v15)],
  products: [.library(name: "Raft", targets: ["Raft"])]
    + (hasOnlySearches ? [] : [.executable(name: "muster", targets: ["muster"])]),
  dependencies: [
    .package(url: "https://github.com/apple/swift-argument-parser.git", from: "1.8.2"),
    .package(url: "https://github.com/apple/swift-collections.git", from: "1.3.0"),
    .package(url: "https://github.com/apple/swift-nio.git", from: "2.101.2"),
    .package(url: "https://github.com/apple/swift-nio-http2.git", from: "1.46.0"),
    .package(url: "https://github.com/apple/swift-nio-ssl.git", from: "2.37.6"),
    .package(url: "https://github.com/apple/swift-nio-extras.git", from: "1.35.2"),
    .package(url: "https://github.com/apple/swift-certificates.git", from: "1.21.1"),
    .package(url: "https://github.com/apple/swift-asn1.git", from: "1.7.4"),
    .package(url: "https://github.com/apple/swift-crypto.git", from: "4.5.2"),
    .package(url: "https://github.com/apple/swift-protobuf.git", from: "1.39.0", traits: []),
    .package(url: "https://github.com/apple/swift-log.git", from: "1.16.2"),
    .package(
      url: "https://github.com/hummingbird-project/hummingbird.git", from: "2.28.1", traits: []),
    .package(url: "https://github.com/swift-server/async-http-client.git", from: "1.37.0"),
    .package(url: "https://github.com/swift-server/swift-service-lifecycle.git", from: "2.13.0"),
    .package(url: "https://github.com/apple/swift-http-types.git", from: "1.8.0", traits: []),
  ],
  targets: pure + support + (hasOnlySearches ? searches : others)
)

// SwiftPM compiles a target again only if a direct dependency changes. But the target's code also
// has the sizes of types from indirect ones, and would go stale. So these become direct ones.
for target in package.targets {
  var pending = target.dependencies
  var reached: Set<String> = []
  while let dependency = pending.popLast() {
    switch dependency {
    case .targetItem(let name, _) where reached.insert(name).inserted:
      pending += package.targets.filter { $0.name == name }.flatMap(\.dependencies)
    case .productItem(let name, _, _, _): reached.insert(name)
    default: break
    }
  }
  target.dependencies = dependencies(reached.sorted())
}
