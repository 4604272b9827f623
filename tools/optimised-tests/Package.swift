// swift-tools-version:6.2
// The simulator and the tests that search many cases, which tools/test-lanes builds with
// optimisation. In the main package, that would also optimise all other targets and dependencies.
// Symbolic links lead to the sources.
import PackageDescription

let settings: [SwiftSetting] = [
  .swiftLanguageMode(.v6),
  .enableUpcomingFeature("ExistentialAny"),
  .enableUpcomingFeature("InternalImportsByDefault"),
  .enableUpcomingFeature("MemberImportVisibility"),
  .treatAllWarnings(as: .error),
]

let package = Package(
  name: "optimised-tests",
  platforms: [.macOS(.v15)],
  dependencies: [
    .package(url: "https://github.com/apple/swift-collections.git", from: "1.3.0"),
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
    .target(name: "Projections", dependencies: ["Membership"], swiftSettings: settings),
    .target(name: "Datastore", swiftSettings: settings),
    .target(
      name: "Schema",
      dependencies: [
        "Membership", "Raft", .product(name: "SwiftProtobuf", package: "swift-protobuf"),
      ],
      exclude: ["Protos"], swiftSettings: settings),
    .target(
      name: "Replication",
      dependencies: [
        "Raft", "Membership", "Projections", "Schema", "Datastore",
        .product(name: "DequeModule", package: "swift-collections"),
      ],
      swiftSettings: settings),
    .target(
      name: "KubernetesObjects",
      dependencies: [
        "PlainText", .product(name: "HashTreeCollections", package: "swift-collections"),
      ],
      swiftSettings: settings),
    .target(
      name: "NetworkPolicies", dependencies: ["KubernetesObjects", "Membership"],
      swiftSettings: settings),
    .target(name: "TraefikReports", dependencies: ["PlainText"], swiftSettings: settings),
    .target(
      name: "IngressRules", dependencies: ["KubernetesObjects", "Membership", "TraefikReports"],
      swiftSettings: settings),
    .target(
      name: "Controllers",
      dependencies: [
        "IngressRules", "KubernetesObjects", "Membership", "NetworkPolicies", "Projections",
        "Replication", "TraefikReports",
      ],
      swiftSettings: settings),
    .target(
      name: "Simulator",
      dependencies: [
        "Controllers", "Datastore", "KubernetesObjects", "Linearizability", "Membership",
        "Projections", "Raft", "Replication", "Schema",
      ],
      swiftSettings: settings),
    .target(
      name: "FailoverSimulator",
      dependencies: [
        "Controllers", "KubernetesObjects", "Membership", "Raft", "Replication", "Simulator",
      ],
      swiftSettings: settings),
    .target(
      name: "Scenarios",
      dependencies: ["Membership", "Raft", "Replication", "Schema", "Simulator"],
      swiftSettings: settings),
    .executableTarget(
      name: "muster-sim", dependencies: ["FailoverSimulator", "Raft", "Scenarios", "Simulator"],
      swiftSettings: settings),
    .target(name: "Linearizability", swiftSettings: settings),
    .testTarget(
      name: "DatastoreTests", dependencies: ["Datastore", "Raft", "Replication", "Simulator"],
      swiftSettings: settings),
    .testTarget(name: "MembershipTests", dependencies: ["Membership"], swiftSettings: settings),
    .testTarget(
      name: "SimulationTests",
      dependencies: [
        "FailoverSimulator", "Linearizability", "Membership", "Raft", "Replication", "Scenarios",
        "Schema", "Simulator",
      ],
      swiftSettings: settings),
  ]
)

// Indirect dependencies become direct ones. The main manifest says why.
for target in package.targets {
  var users = [target]
  var reached: Set<String> = []
  while let user = users.popLast() {
    for case .byNameItem(let name, _) in user.dependencies where reached.insert(name).inserted {
      if user !== target { target.dependencies.append(.byName(name: name)) }
      users += package.targets.filter { $0.name == name }
    }
  }
}
