// swift-tools-version:6.2
// The decoders under libFuzzer, built by tools/fuzz alone. Symbolic links lead to the program's own
// sources, so that package access reaches them.
import PackageDescription

let settings: [SwiftSetting] = [
  .swiftLanguageMode(.v6),
  .enableUpcomingFeature("ExistentialAny"),
  .enableUpcomingFeature("InternalImportsByDefault"),
  .enableUpcomingFeature("MemberImportVisibility"),
]

let package = Package(
  name: "fuzz-targets",
  platforms: [.macOS(.v15)],
  dependencies: [
    .package(url: "https://github.com/apple/swift-collections.git", from: "1.3.0"),
    .package(url: "https://github.com/apple/swift-crypto.git", from: "4.5.2"),
    .package(url: "https://github.com/apple/swift-protobuf.git", from: "1.39.0", traits: []),
  ],
  targets: [
    .target(name: "Raft", swiftSettings: settings),
    .target(name: "PlainText", swiftSettings: settings),
    .target(
      name: "Membership",
      dependencies: [
        "PlainText", .product(name: "HashTreeCollections", package: "swift-collections"),
      ],
      swiftSettings: settings),
    .target(
      name: "Schema",
      dependencies: [
        "Membership", "Raft", .product(name: "SwiftProtobuf", package: "swift-protobuf"),
      ],
      exclude: ["Protos"], swiftSettings: settings),
    .target(name: "Datastore", swiftSettings: settings),
    .target(name: "Projections", dependencies: ["Membership"], swiftSettings: settings),
    .target(
      name: "Replication",
      dependencies: [
        "Raft", "Membership", "Projections", "Schema", "Datastore",
        .product(name: "DequeModule", package: "swift-collections"),
      ],
      swiftSettings: settings),
    .systemLibrary(name: "CYAML"),
    .target(name: "YAML", dependencies: ["CYAML"], swiftSettings: settings),
    .target(name: "CLinux"),
    .systemLibrary(name: "CZlib"),
    .target(name: "Zlib", dependencies: ["CZlib"], swiftSettings: settings),
    .target(name: "Platform", dependencies: ["CLinux", "Membership"], swiftSettings: settings),
    .target(name: "History", dependencies: ["Membership"], swiftSettings: settings),
    // A program of its own, which builds without Protobuf and BoringSSL.
    .executableTarget(
      name: "fuzz-objects",
      dependencies: ["Datastore", "History", "Membership", "Platform", "Zlib"],
      path: "Sources/Objects", swiftSettings: settings),
    .target(name: "AgentAPI", dependencies: ["Platform"], swiftSettings: settings),
    .target(
      name: "Files",
      dependencies: ["Datastore", "Platform", .product(name: "Crypto", package: "swift-crypto")],
      swiftSettings: settings),
    .executableTarget(
      name: "fuzz",
      dependencies: [
        "AgentAPI", "Datastore", "Files", "Membership", "Raft", "Replication", "Schema", "YAML",
      ],
      path: "Sources/Fuzz", swiftSettings: settings),
  ]
)
