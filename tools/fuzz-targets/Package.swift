// swift-tools-version:6.2
// The decoders under libFuzzer, built by tools/fuzz alone. Symbolic links lead to muster's own
// sources: to a whole module, or to some of its files if the others would bring the network's
// libraries.
import PackageDescription

let settings: [SwiftSetting] = [
  .swiftLanguageMode(.v6),
  .enableUpcomingFeature("ExistentialAny"),
  .enableUpcomingFeature("InternalImportsByDefault"),
  .enableUpcomingFeature("MemberImportVisibility"),
]

/// The lowest first. Each may use all before it, so this list repeats none of muster's dependencies.
let modules = [
  "Raft", "Basics", "Membership", "Projections", "Datastore", "Replication", "Platform", "NodeKit",
  "Kubernetes", "UndoFeature", "muster",
]

var targets: [Target] = [
  .target(name: "CLinux"), .systemLibrary(name: "CYAML"), .systemLibrary(name: "CZlib"),
]
var usable: [Target.Dependency] = [
  "CLinux", "CYAML", "CZlib",
  .product(name: "Crypto", package: "swift-crypto"),
  .product(name: "DequeModule", package: "swift-collections"),
  .product(name: "HashTreeCollections", package: "swift-collections"),
  .product(name: "SwiftProtobuf", package: "swift-protobuf"),
]
for name in modules {
  let exclude = name == "Replication" ? ["Schema/Protos"] : []
  targets.append(
    .target(name: name, dependencies: usable, exclude: exclude, swiftSettings: settings))
  usable.append(.target(name: name))
}

let package = Package(
  name: "fuzz-targets",
  dependencies: [
    .package(url: "https://github.com/apple/swift-collections.git", from: "1.3.0"),
    .package(url: "https://github.com/apple/swift-crypto.git", from: "4.5.2"),
    .package(url: "https://github.com/apple/swift-protobuf.git", from: "1.39.0", traits: []),
  ],
  targets: targets + [
    .executableTarget(name: "fuzz", dependencies: usable, swiftSettings: settings)
  ]
)
