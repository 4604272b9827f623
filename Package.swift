// swift-tools-version:6.2
// Reading this manifest is reading the architecture: see Sources/README.md for what each target
// owns.
import PackageDescription

let settings: [SwiftSetting] = [
  .swiftLanguageMode(.v6),
  .enableUpcomingFeature("ExistentialAny"),
  .enableUpcomingFeature("InternalImportsByDefault"),
  .enableUpcomingFeature("MemberImportVisibility"),
  .treatAllWarnings(as: .error),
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
  targets: [
    // L0: C headers, and system calls that Swift does not import.
    .systemLibrary(name: "CLMDB", providers: [.apt(["liblmdb-dev"])]),
    .systemLibrary(name: "CYAML", providers: [.apt(["libyaml-dev"])]),
    .target(name: "CLinux"),

    // L1: rules, agreement, frozen bytes, pages, files that people write.
    .target(name: "Raft", swiftSettings: settings),
    .target(
      name: "Membership",
      dependencies: [.product(name: "HashTreeCollections", package: "swift-collections")],
      swiftSettings: settings),
    .target(name: "Projections", dependencies: ["Membership"], swiftSettings: settings),
    .target(name: "Datastore", swiftSettings: settings),
    .target(name: "Monitoring", swiftSettings: settings),
    .target(
      name: "Schema",
      dependencies: [
        "Membership", "Raft", .product(name: "SwiftProtobuf", package: "swift-protobuf"),
      ],
      exclude: ["Protos"],
      swiftSettings: settings),
    .target(name: "LMDB", dependencies: ["CLMDB"], swiftSettings: settings),
    .target(name: "YAML", dependencies: ["CYAML"], swiftSettings: settings),

    // L2: one node as a value, time travel, the disk, the wire.
    .target(
      name: "Replication",
      dependencies: [
        "Raft", "Membership", "Projections", "Schema", "Datastore",
        .product(name: "DequeModule", package: "swift-collections"),
      ],
      swiftSettings: settings),
    .target(
      name: "DatastoreStorage",
      dependencies: [
        "CLinux", "LMDB", "Raft", "Datastore",
        .product(name: "DequeModule", package: "swift-collections"),
      ],
      swiftSettings: settings),
    .target(
      name: "EventLog",
      dependencies: ["LMDB", "Raft", .product(name: "Crypto", package: "swift-crypto")],
      swiftSettings: settings),
    .target(
      name: "History",
      dependencies: [
        "EventLog", "Projections", "Membership", "Schema", "Raft",
        .product(name: "Crypto", package: "swift-crypto"),
      ],
      resources: [
        .embedInCode("Page/timeline.html"), .embedInCode("Page/timeline.css"),
        .embedInCode("Page/timeline.js"),
      ],
      swiftSettings: settings),
    .target(
      name: "Transport",
      dependencies: [
        "CLinux",
        .product(name: "NIOCore", package: "swift-nio"),
        .product(name: "NIOPosix", package: "swift-nio"),
        .product(name: "NIOTLS", package: "swift-nio"),
        .product(name: "NIOSSL", package: "swift-nio-ssl"),
        .product(name: "NIOExtras", package: "swift-nio-extras"),
        .product(name: "X509", package: "swift-certificates"),
        .product(name: "SwiftASN1", package: "swift-asn1"),
        .product(name: "Crypto", package: "swift-crypto"),
      ],
      swiftSettings: settings),

    // L3: a node from outside: its files, its options, and the requests to its agent.
    .target(
      name: "LocalNode",
      dependencies: [
        "Raft", "Membership", "Projections", "Schema", "YAML", "EventLog", "History", "Transport",
        "CLinux", "DatastoreStorage",
        .product(name: "AsyncHTTPClient", package: "async-http-client"),
        .product(name: "Logging", package: "swift-log"),
        .product(name: "NIOCore", package: "swift-nio"),
        .product(name: "NIOPosix", package: "swift-nio"),
        .product(name: "NIOSSL", package: "swift-nio-ssl"),
        .product(name: "NIOFoundationEssentialsCompat", package: "swift-nio"),
        .product(name: "NIOHTTP1", package: "swift-nio"),
        .product(name: "HummingbirdTLS", package: "hummingbird"),
        .product(name: "UnixSignals", package: "swift-service-lifecycle"),
      ],
      swiftSettings: settings),
    // L4: what runs beside a node's core.
    .target(
      name: "WorkerProxy",
      dependencies: [
        "Membership", "Projections", "YAML", "Transport", "LocalNode",
        .product(name: "AsyncHTTPClient", package: "async-http-client"),
        .product(name: "Logging", package: "swift-log"),
        .product(name: "NIOCore", package: "swift-nio"),
        .product(name: "NIOPosix", package: "swift-nio"),
        .product(name: "NIOSSL", package: "swift-nio-ssl"),
        .product(name: "NIOFoundationEssentialsCompat", package: "swift-nio"),
        .product(name: "NIOHTTP1", package: "swift-nio"),
        .product(name: "UnixSignals", package: "swift-service-lifecycle"),
      ],
      swiftSettings: settings),
    .target(
      name: "EtcdAPI",
      dependencies: [
        "Datastore", "Monitoring",
        .product(name: "NIOCore", package: "swift-nio"),
        .product(name: "NIOPosix", package: "swift-nio"),
        .product(name: "NIOHTTP1", package: "swift-nio"),
        .product(name: "NIOHTTP2", package: "swift-nio-http2"),
        .product(name: "NIOHPACK", package: "swift-nio-http2"),
        .product(name: "NIOSSL", package: "swift-nio-ssl"),
      ],
      swiftSettings: settings),
    .target(
      name: "DatastoreCopy",
      dependencies: [
        "Datastore", "EtcdAPI", "LocalNode", "Membership", "Transport",
        .product(name: "Crypto", package: "swift-crypto"),
        .product(name: "NIOCore", package: "swift-nio"),
        .product(name: "NIOSSL", package: "swift-nio-ssl"),
      ],
      swiftSettings: settings),
    .target(
      name: "DatastoreNode",
      dependencies: [
        "Datastore", "DatastoreStorage", "EtcdAPI", "Monitoring", "Raft", "Replication",
        .product(name: "Logging", package: "swift-log"),
        .product(name: "NIOCore", package: "swift-nio"),
        .product(name: "NIOPosix", package: "swift-nio"),
      ],
      swiftSettings: settings),
    .target(
      name: "Hooks",
      dependencies: [
        "Membership", "Projections", "Replication", "EventLog", "History", "Transport", "CLinux",
        "LocalNode",
        .product(name: "Crypto", package: "swift-crypto"),
        .product(name: "Logging", package: "swift-log"),
        .product(name: "NIOPosix", package: "swift-nio"),
      ],
      swiftSettings: settings),
    .target(
      name: "Components",
      dependencies: [
        "Membership", "Projections", "YAML", "Transport", "CLinux", "LocalNode",
        .product(name: "NIOPosix", package: "swift-nio"),
        .product(name: "AsyncHTTPClient", package: "async-http-client"),
        .product(name: "Crypto", package: "swift-crypto"),
        .product(name: "Logging", package: "swift-log"),
        .product(name: "NIOCore", package: "swift-nio"),
        .product(name: "NIOHTTP1", package: "swift-nio"),
        .product(name: "NIOSSL", package: "swift-nio-ssl"),
      ],
      swiftSettings: settings),
    .target(
      name: "KubernetesAPI",
      dependencies: [
        "Membership", "Projections", "History", "LocalNode",
      ],
      swiftSettings: settings),
    .target(
      name: "MicroK8s",
      dependencies: [
        "Membership", "History", "LocalNode",
      ],
      swiftSettings: settings),
    .target(
      name: "Doctor",
      dependencies: [
        "Membership", "Projections", "YAML", "EventLog", "History", "Transport", "LocalNode",
        "WorkerProxy", "Hooks",
        .product(name: "NIOCore", package: "swift-nio"),
        .product(name: "NIOPosix", package: "swift-nio"),
        .product(name: "NIOHTTP1", package: "swift-nio"),
      ],
      swiftSettings: settings),
    // L5: a node in the world, a world in a box.
    .target(
      name: "Agent",
      dependencies: [
        "Raft", "Membership", "Projections", "Schema", "YAML", "Replication", "EventLog", "History",
        "Transport", "LocalNode", "WorkerProxy", "Hooks", "KubernetesAPI", "MicroK8s",
        "Datastore", "DatastoreNode", "DatastoreStorage", "EtcdAPI", "Monitoring", "Components",
        .product(name: "AsyncHTTPClient", package: "async-http-client"),
        .product(name: "Crypto", package: "swift-crypto"),
        .product(name: "Logging", package: "swift-log"),
        .product(name: "NIOCore", package: "swift-nio"),
        .product(name: "NIOPosix", package: "swift-nio"),
        .product(name: "NIOSSL", package: "swift-nio-ssl"),
        .product(name: "NIOFoundationEssentialsCompat", package: "swift-nio"),
        .product(name: "NIOHTTP1", package: "swift-nio"),
        .product(name: "NIOHTTPTypes", package: "swift-nio-extras"),
        .product(name: "HTTPTypes", package: "swift-http-types"),
        .product(name: "Hummingbird", package: "hummingbird"),
        .product(name: "HummingbirdCore", package: "hummingbird"),
        .product(name: "HummingbirdTLS", package: "hummingbird"),
        .product(name: "ServiceLifecycle", package: "swift-service-lifecycle"),
        .product(name: "UnixSignals", package: "swift-service-lifecycle"),
      ],
      swiftSettings: settings),
    .target(
      name: "Backup",
      dependencies: [
        "Agent", "Datastore", "DatastoreCopy", "EventLog", "History", "LocalNode", "Membership",
        "Transport",
        .product(name: "Crypto", package: "swift-crypto"),
        .product(name: "CryptoExtras", package: "swift-crypto"),
      ],
      swiftSettings: settings),
    .target(name: "Linearizability", swiftSettings: settings),
    .target(
      name: "Simulator",
      dependencies: [
        "Replication", "Schema", "Projections", "Raft", "Membership", "Datastore",
        "Linearizability",
      ],
      swiftSettings: settings),

    // L4: words in, words out.
    .executableTarget(
      name: "muster",
      dependencies: [
        "Agent", "Backup", "Components", "DatastoreCopy", "Doctor", "History", "LocalNode",
        "Membership", "Projections", "WorkerProxy",
        .product(name: "ArgumentParser", package: "swift-argument-parser"),
      ],
      swiftSettings: settings),
    .executableTarget(
      name: "muster-sim", dependencies: ["Simulator", "Raft"], swiftSettings: settings),

    // Without package access, it sees Raft as other packages do.
    .executableTarget(
      name: "raft-example", dependencies: ["Raft"],
      packageAccess: false, swiftSettings: settings),

    // Laws.
    .testTarget(name: "TidyTests", swiftSettings: settings),
    .testTarget(
      name: "RaftTests", dependencies: ["Raft", "raft-example"], swiftSettings: settings),
    .testTarget(
      name: "PeerDataTests", dependencies: ["EventLog", "Raft"], swiftSettings: settings),
    .testTarget(
      name: "MembershipTests", dependencies: ["Membership", "Raft"], swiftSettings: settings),
    .testTarget(
      name: "ProjectionsTests", dependencies: ["Projections", "Membership"],
      swiftSettings: settings),
    .testTarget(
      name: "SchemaTests", dependencies: ["Schema", "Membership", "Raft"],
      swiftSettings: settings),
    .testTarget(name: "LMDBTests", dependencies: ["LMDB", "Raft"], swiftSettings: settings),
    .testTarget(
      name: "StoreTests", dependencies: ["Datastore", "DatastoreStorage", "Raft"],
      swiftSettings: settings),
    .testTarget(
      name: "DatastoreStorageTests",
      dependencies: ["DatastoreNode", "DatastoreStorage", "Datastore", "Raft", "Replication"],
      swiftSettings: settings),
    .testTarget(name: "YAMLTests", dependencies: ["YAML"], swiftSettings: settings),
    .testTarget(name: "MonitoringTests", dependencies: ["Monitoring"], swiftSettings: settings),
    .testTarget(
      name: "EventLogTests", dependencies: ["EventLog", "LMDB", "Raft"],
      swiftSettings: settings),
    .executableTarget(
      name: "log-load", dependencies: ["EventLog", "Raft"], path: "Tests/LogLoad",
      swiftSettings: settings),
    .executableTarget(
      name: "datastore-load", dependencies: ["DatastoreStorage", "Datastore", "Raft"],
      path: "Tests/DatastoreLoad", swiftSettings: settings),
    .testTarget(
      name: "CrashTests", dependencies: ["EventLog", "Raft", "log-load", "datastore-load"],
      exclude: ["Shim"],
      swiftSettings: settings),
    .target(name: "Allocations", path: "Tests/Allocations"),
    .testTarget(
      name: "ReplicationTests", dependencies: ["Allocations", "Replication", "Simulator"],
      swiftSettings: settings),
    .target(
      name: "EtcdTestClient",
      dependencies: [
        "Datastore", "EtcdAPI",
        .product(name: "NIOCore", package: "swift-nio"),
        .product(name: "NIOPosix", package: "swift-nio"),
        .product(name: "NIOHTTP2", package: "swift-nio-http2"),
        .product(name: "NIOHPACK", package: "swift-nio-http2"),
      ],
      path: "Tests/EtcdTestClient", swiftSettings: settings),
    .testTarget(
      name: "EtcdAPITests",
      dependencies: [
        "Allocations", "Datastore", "DatastoreNode", "EtcdAPI", "EtcdTestClient", "Replication",
        "DatastoreCopy", "Monitoring",
        .product(name: "Logging", package: "swift-log"),
        .product(name: "NIOCore", package: "swift-nio"),
        .product(name: "NIOPosix", package: "swift-nio"),
      ],
      swiftSettings: settings),
    .testTarget(
      name: "HistoryTests",
      dependencies: [
        "History", "EventLog", "Projections", "Membership", "Schema", "Raft",
        .product(name: "Crypto", package: "swift-crypto"),
      ],
      swiftSettings: settings),
    .testTarget(
      name: "BackupTests",
      dependencies: [
        "Agent", "Backup", "Datastore", "DatastoreCopy", "LocalNode", "Membership", "Projections",
        "Raft", "Transport", .product(name: "Crypto", package: "swift-crypto"),
      ],
      swiftSettings: settings),
    .testTarget(name: "TransportTests", dependencies: ["Transport"], swiftSettings: settings),
    .testTarget(
      name: "AgentTests",
      dependencies: [
        "Agent", "Components", "Doctor", "EventLog", "History", "Hooks", "KubernetesAPI",
        "LocalNode", "Membership", "MicroK8s", "Projections", "Raft", "Schema", "Transport",
        "WorkerProxy",
      ],
      swiftSettings: settings),
    .testTarget(
      name: "DatastoreTests",
      dependencies: ["Datastore", "Raft", "Replication", "Simulator"],
      swiftSettings: settings),
    .testTarget(
      name: "SimulationTests",
      dependencies: [
        "Linearizability", "Simulator", "Replication", "Raft", "Membership", "Schema",
      ],
      swiftSettings: settings),
    .testTarget(
      name: "ProgramTests",
      dependencies: ["Datastore", "EtcdAPI", "EtcdTestClient", "Linearizability", "Raft"],
      swiftSettings: settings),
  ]
)
