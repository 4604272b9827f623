// swift-tools-version:6.2
// The layers of muster, the lowest first. Each is a folder of Sources/ and Tests/. A target uses only
// targets that stand before it, and imports only what it lists here: TidyTests check both.
import PackageDescription

let settings: [SwiftSetting] = [
  .swiftLanguageMode(.v6),
  .enableUpcomingFeature("ExistentialAny"),
  .enableUpcomingFeature("InternalImportsByDefault"),
  .enableUpcomingFeature("MemberImportVisibility"),
  .treatAllWarnings(as: .error),
]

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
  "swift-nio-extras": ["NIOExtras", "NIOHTTPTypes"],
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

func name(_ path: String) -> String { String(path.reversed().prefix { $0 != "/" }.reversed()) }

func library(_ path: String, _ uses: [String] = [], exclude: [String] = [], embed: [String] = [])
  -> Target
{
  .target(
    name: name(path), dependencies: dependencies(uses), path: path, exclude: exclude,
    resources: embed.isEmpty ? nil : embed.map { .embedInCode($0) }, swiftSettings: settings)
}

func program(_ path: String, _ uses: [String], packageAccess: Bool = true) -> Target {
  .executableTarget(
    name: name(path), dependencies: dependencies(uses), path: path, packageAccess: packageAccess,
    swiftSettings: settings)
}

func tests(_ path: String, _ uses: [String] = [], exclude: [String] = []) -> Target {
  .testTarget(
    name: name(path), dependencies: dependencies(uses), path: path, exclude: exclude,
    swiftSettings: settings)
}

let layers: [Target] = [
  // Core: values and rules, without I/O, clocks or randomness.
  library("Sources/Core/Raft"),
  library("Sources/Core/Membership", ["HashTreeCollections"]),
  library("Sources/Core/Projections", ["Membership"]),
  library("Sources/Core/Schema", ["Membership", "Raft", "SwiftProtobuf"], exclude: ["Protos"]),
  library("Sources/Core/Datastore"),
  library(
    "Sources/Core/Replication",
    ["Datastore", "Membership", "Projections", "Raft", "Schema", "DequeModule"]),
  library("Sources/Core/Monitoring"),

  // Platform: the operating system, and C libraries made safe.
  .target(name: "CLinux", path: "Sources/Platform/CLinux"),
  .systemLibrary(name: "CLMDB", path: "Sources/Platform/CLMDB", providers: [.apt(["liblmdb-dev"])]),
  .systemLibrary(name: "CYAML", path: "Sources/Platform/CYAML", providers: [.apt(["libyaml-dev"])]),
  library("Sources/Platform/LMDB", ["CLMDB"]),
  library("Sources/Platform/YAML", ["CYAML"]),
  library(
    "Sources/Platform/Platform",
    ["CLinux", "Membership", "Logging", "NIOCore", "NIOPosix", "UnixSignals"]),

  // Storage: logs and records on disk, and questions about them.
  library("Sources/Storage/EventLog", ["LMDB", "Platform", "Raft", "Crypto"]),
  library(
    "Sources/Storage/DatastoreStorage",
    ["CLinux", "Datastore", "LMDB", "Platform", "Raft", "DequeModule"]),
  library(
    "Sources/Storage/History",
    ["EventLog", "Membership", "Projections", "Raft", "Schema", "Crypto"],
    embed: ["Page/timeline.html", "Page/timeline.css", "Page/timeline.js"]),

  // Network: keys, TLS, links between nodes, a TCP proxy and etcd's API.
  library("Sources/Network/Certificates", ["Platform", "Crypto", "SwiftASN1", "X509"]),
  library(
    "Sources/Network/Transport",
    ["Certificates", "Crypto", "NIOCore", "NIOPosix", "NIOSSL", "NIOTLS"]),
  library(
    "Sources/Network/Proxy", ["CLinux", "Transport", "NIOCore", "NIOPosix", "NIOSSL", "NIOTLS"]),
  library(
    "Sources/Network/EtcdAPI",
    [
      "Datastore", "Monitoring", "NIOCore", "NIOHPACK", "NIOHTTP1", "NIOHTTP2", "NIOPosix",
      "NIOSSL",
    ]),

  // Node: what the agent and the commands know of a node.
  library(
    "Sources/Node/NodeFiles",
    [
      "CLinux", "Certificates", "DatastoreStorage", "EventLog", "Membership", "Platform", "Raft",
      "Transport", "HummingbirdTLS", "NIOCore", "NIOSSL",
    ]),
  library(
    "Sources/Node/NodeOptions",
    [
      "EventLog", "History", "LMDB", "Membership", "NodeFiles", "Platform", "Projections", "YAML",
      "Logging", "NIOCore",
    ]),
  library(
    "Sources/Node/AgentAPI",
    [
      "Certificates", "EventLog", "History", "Membership", "NodeFiles", "NodeOptions", "Platform",
      "Projections", "Schema", "Transport", "YAML", "AsyncHTTPClient", "NIOCore",
      "NIOFoundationEssentialsCompat", "NIOHTTP1",
    ]),
  library(
    "Sources/Node/DatastoreNode",
    [
      "Datastore", "DatastoreStorage", "EtcdAPI", "Monitoring", "Raft", "Replication", "Logging",
      "NIOCore", "NIOPosix",
    ]),
  library(
    "Sources/Node/Hooks",
    [
      "AgentAPI", "CLinux", "EventLog", "History", "Membership", "NodeFiles", "NodeOptions",
      "Platform", "Projections", "Crypto", "Logging", "NIOPosix",
    ]),

  // Kubernetes: running it, reaching it, and looking like it.
  library(
    "Sources/Kubernetes/WorkerProxy",
    [
      "AgentAPI", "Membership", "NodeFiles", "NodeOptions", "Platform", "Projections", "Proxy",
      "Transport", "YAML", "AsyncHTTPClient", "Logging", "NIOCore", "NIOFoundationEssentialsCompat",
      "NIOHTTP1", "NIOPosix", "NIOSSL", "UnixSignals",
    ]),
  library(
    "Sources/Kubernetes/Components",
    [
      "AgentAPI", "Certificates", "Membership", "NodeFiles", "NodeOptions", "Platform",
      "Projections", "Proxy", "Transport", "YAML", "AsyncHTTPClient", "Crypto", "Logging",
      "NIOCore", "NIOHTTP1", "NIOPosix", "NIOSSL",
    ]),
  library("Sources/Kubernetes/KubernetesAPI", ["History", "Membership", "Projections"]),
  library("Sources/Kubernetes/MicroK8s", ["History", "Membership"]),

  // Agent: the process that runs a node.
  library(
    "Sources/Agent/Agent",
    [
      "AgentAPI", "Certificates", "Components", "Datastore", "DatastoreNode", "DatastoreStorage",
      "EtcdAPI", "EventLog", "History", "Hooks", "KubernetesAPI", "Membership", "MicroK8s",
      "Monitoring", "NodeFiles", "NodeOptions", "Platform", "Projections", "Proxy", "Raft",
      "Replication", "Schema", "Transport", "WorkerProxy", "YAML", "AsyncHTTPClient", "Crypto",
      "HTTPTypes", "Hummingbird", "HummingbirdCore", "HummingbirdTLS", "Logging", "NIOCore",
      "NIOFoundationEssentialsCompat", "NIOHTTP1", "NIOHTTPTypes", "NIOPosix", "NIOSSL",
      "ServiceLifecycle", "UnixSignals",
    ]),

  // Operations: what operators do beside the agent.
  library(
    "Sources/Operations/DatastoreCopy",
    [
      "Datastore", "EtcdAPI", "Membership", "NodeFiles", "Platform", "Transport", "Crypto",
      "NIOSSL",
    ]),
  library(
    "Sources/Operations/Backup",
    [
      "Agent", "AgentAPI", "Certificates", "DatastoreCopy", "EventLog", "History", "Membership",
      "NodeFiles", "NodeOptions", "Platform", "Crypto", "CryptoExtras",
    ]),
  library(
    "Sources/Operations/Doctor",
    [
      "AgentAPI", "Certificates", "EventLog", "History", "Hooks", "Membership", "NodeFiles",
      "NodeOptions", "Platform", "Projections", "Transport", "WorkerProxy", "YAML", "NIOCore",
      "NIOHTTP1", "NIOPosix",
    ]),

  // Simulation: whole clusters as values, with faults drawn from a seed.
  library("Sources/Simulation/Linearizability"),
  library(
    "Sources/Simulation/Simulator",
    ["Datastore", "Linearizability", "Membership", "Projections", "Raft", "Replication", "Schema"]),
  library(
    "Sources/Simulation/Scenarios", ["Membership", "Raft", "Replication", "Schema", "Simulator"]),

  // Programs: words in, words out.
  program(
    "Sources/Programs/muster",
    [
      "Agent", "AgentAPI", "Backup", "Components", "DatastoreCopy", "Doctor", "History",
      "Membership", "NodeFiles", "NodeOptions", "Platform", "Projections", "WorkerProxy",
      "ArgumentParser",
    ]),
  program("Sources/Programs/muster-sim", ["Raft", "Scenarios", "Simulator"]),
  // Without package access, it sees Raft as other packages do.
  program("Sources/Programs/raft-example", ["Raft"], packageAccess: false),
]

let laws: [Target] = [
  .target(name: "Allocations", path: "Tests/Core/Allocations"),
  tests("Tests/Core/MembershipTests", ["Membership", "Raft"]),
  tests("Tests/Core/MonitoringTests", ["Monitoring"]),
  tests("Tests/Core/ProjectionsTests", ["Membership", "Projections"]),
  tests("Tests/Core/RaftTests", ["Raft"]),
  tests(
    "Tests/Core/ReplicationTests",
    ["Allocations", "Membership", "Projections", "Raft", "Replication", "Schema", "Simulator"]),
  tests("Tests/Core/SchemaTests", ["Membership", "Raft", "Schema"]),
  tests("Tests/Platform/LMDBTests", ["LMDB", "Raft"]),
  tests("Tests/Platform/YAMLTests", ["YAML"]),
  tests(
    "Tests/Storage/CrashTests", ["EventLog", "Raft", "log-load", "datastore-load"],
    exclude: ["Shim"]),
  tests(
    "Tests/Storage/DatastoreStorageTests",
    ["Datastore", "DatastoreNode", "DatastoreStorage", "LMDB", "Raft", "Replication"]),
  tests("Tests/Storage/EventLogTests", ["EventLog", "LMDB", "Raft"]),
  tests(
    "Tests/Storage/HistoryTests",
    ["EventLog", "History", "Membership", "Projections", "Raft", "Schema", "Crypto"]),
  tests("Tests/Storage/PeerDataTests", ["EventLog", "Raft"]),
  tests("Tests/Storage/StoreTests", ["Datastore", "DatastoreStorage", "Raft"]),
  program("Tests/Storage/datastore-load", ["Datastore", "DatastoreStorage", "Raft"]),
  program("Tests/Storage/log-load", ["EventLog", "Raft"]),
  tests(
    "Tests/Network/EtcdAPITests",
    [
      "Allocations", "Datastore", "DatastoreCopy", "DatastoreNode", "EtcdAPI", "EtcdTestClient",
      "Monitoring", "Raft", "Replication", "Logging", "NIOCore", "NIOHTTP1", "NIOPosix",
    ]),
  library(
    "Tests/Network/EtcdTestClient",
    ["Datastore", "EtcdAPI", "NIOCore", "NIOHPACK", "NIOHTTP2", "NIOPosix"]),
  tests(
    "Tests/Network/TransportTests",
    ["Certificates", "Platform", "Proxy", "Transport", "NIOCore", "NIOPosix", "NIOSSL", "X509"]),
  tests(
    "Tests/Agent/AgentTests",
    [
      "Agent", "AgentAPI", "Certificates", "Components", "Doctor", "EventLog", "History", "Hooks",
      "KubernetesAPI", "Membership", "MicroK8s", "NodeFiles", "NodeOptions", "Platform",
      "Projections", "Proxy", "Raft", "Replication", "Schema", "Transport", "WorkerProxy",
      "Logging", "NIOSSL",
    ]),
  tests(
    "Tests/Operations/BackupTests",
    [
      "Agent", "AgentAPI", "Backup", "Certificates", "Datastore", "DatastoreCopy", "Membership",
      "NodeFiles", "NodeOptions", "Platform", "Projections", "Raft", "Crypto",
    ]),
  tests("Tests/Simulation/DatastoreTests", ["Datastore", "Raft", "Replication", "Simulator"]),
  tests(
    "Tests/Simulation/SimulationTests",
    ["Linearizability", "Membership", "Raft", "Replication", "Scenarios", "Schema", "Simulator"]),
  tests(
    "Tests/Programs/ProgramTests",
    ["Datastore", "EtcdAPI", "EtcdTestClient", "Linearizability", "Raft"]),
  tests("Tests/Programs/TidyTests"),
]

let package = Package(
  name: "muster",
  platforms: [.macOS(.v15)],
  products: [
    .executable(name: "muster", targets: ["muster"]),
    .library(name: "Raft", targets: ["Raft"]),
  ],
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
  targets: layers + laws
)
