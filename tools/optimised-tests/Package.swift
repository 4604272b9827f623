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

let hashTrees = Target.Dependency.product(name: "HashTreeCollections", package: "swift-collections")
let deques = Target.Dependency.product(name: "DequeModule", package: "swift-collections")
let protobuf = Target.Dependency.product(name: "SwiftProtobuf", package: "swift-protobuf")

func library(_ name: String, _ uses: [Target.Dependency] = [], exclude: [String] = []) -> Target {
  .target(name: name, dependencies: uses, exclude: exclude, swiftSettings: settings)
}

let package = Package(
  name: "optimised-tests",
  platforms: [.macOS(.v15)],
  dependencies: [
    .package(url: "https://github.com/apple/swift-collections.git", from: "1.3.0"),
    .package(url: "https://github.com/apple/swift-protobuf.git", from: "1.39.0", traits: []),
  ],
  targets: [
    library("Raft"),
    library("PlainText"),
    library("Basics", ["PlainText"]),
    library("Membership", ["Basics", hashTrees]),
    library("Projections", ["Membership"]),
    library("Notifications", ["Projections"]),
    library("Datastore", ["Basics"]),
    library("Schema", ["Membership", "Raft", protobuf], exclude: ["Protos"]),
    library("Replication", ["Datastore", "Projections", "Schema", deques]),
    library("KubernetesObjects", ["Basics", hashTrees]),
    library("ControllerKit", ["KubernetesObjects", "Replication"]),
    library("VolumeRules", ["ControllerKit"]),
    library("NodeControllers", ["VolumeRules"]),
    library("Linearizability"),
    library("Simulator", ["Linearizability", "Notifications", "VolumeRules"]),
    library("FailoverSimulator", ["NodeControllers", "Simulator"]),
    library("Scenarios", ["Simulator"]),
    .executableTarget(
      name: "muster-sim", dependencies: ["FailoverSimulator", "Scenarios"], swiftSettings: settings),
    .testTarget(name: "DatastoreTests", dependencies: ["Simulator"], swiftSettings: settings),
    .testTarget(name: "MembershipTests", dependencies: ["Membership"], swiftSettings: settings),
    .testTarget(
      name: "SimulationTests", dependencies: ["FailoverSimulator", "Scenarios"],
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
