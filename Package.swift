// swift-tools-version:6.2
// The layers of muster, the lowest first. Each is a folder of Sources/ and Tests/. A target uses
// only targets that stand before it, and imports only what it lists here: TidyTests check both.
import PackageDescription

// tools/lib/common sets these variables. Without them, a newer compiler's warnings stop no build,
// and `swift test` starts no agent.
let hasWarningsAsErrors = Context.environment["BUILD_WARNINGS_AS_ERRORS"] == "yes"
let hasIntegrationTests = Context.environment["BUILD_INTEGRATION_TESTS"] == "yes"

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
    name: name(path), dependencies: dependencies(uses + ["TestProcess"]), path: path,
    exclude: exclude, swiftSettings: settings)
}

let layers: [Target] = [
  // MARK: Core: values and rules, without I/O, clocks or randomness.

  // Orders opaque payloads. Never knows a clock, a disk or a socket. A library for other packages,
  // so its public declarations follow semantic versioning.
  library("Sources/Core/Raft"),
  // Reads what people type, words what they read, and has `JSONValue`. Never knows a cluster.
  library("Sources/Core/PlainText"),
  // Times, addresses, digests and exit codes, which all layers use. Never knows a cluster.
  library("Sources/Core/Basics", ["PlainText"]),
  // The rules: `Cluster.decide` and `evolve`, `RolePolicy`, `Verdict`. Never knows Raft or
  // views.
  library("Sources/Core/Membership", ["Basics", "PlainText", "HashTreeCollections"]),
  // Views of a state, like `HighAvailability`. Never knows a log.
  library("Sources/Core/Projections", ["Basics", "Membership", "PlainText"]),
  // Values to bytes and back. Never knows the rules.
  library(
    "Sources/Core/Schema", ["Basics", "Membership", "Raft", "SwiftProtobuf"], exclude: ["Protos"]),
  // The objects of Kubernetes as a `Store`. Never knows Raft or a disk, only `DurableRecords`.
  library("Sources/Core/Datastore", ["Basics"]),
  // A node as a value (`Replica`, `DatastoreReplica`), the same in production and in the simulator.
  library(
    "Sources/Core/Replication",
    [
      "Basics", "Datastore", "Membership", "PlainText", "Projections", "Raft", "Schema",
      "DequeModule",
    ]),
  // One type for each kind of Kubernetes's objects, and queries and writes as values.
  library("Sources/Core/KubernetesObjects", ["PlainText", "HashTreeCollections"]),
  // What NetworkPolicies allow each pod, as addresses and ports. Never knows a firewall.
  library(
    "Sources/Core/NetworkPolicies", ["Basics", "KubernetesObjects", "Membership", "PlainText"]),
  // What a running Traefik says in its API and in its log. Never knows an Ingress's content.
  library("Sources/Core/TraefikReports", ["PlainText"]),
  // What a `Controller` reads and plans, and when a change is retried. Never knows a client.
  library(
    "Sources/Core/ControllerKit",
    [
      "Basics", "KubernetesObjects", "Membership", "PlainText", "Projections", "Replication",
    ]),
  // What Kubernetes should have, given the log. Each of these five targets has one subject.
  library(
    "Sources/Core/AddOnControllers",
    [
      "Basics", "ControllerKit", "KubernetesObjects", "Membership", "NetworkPolicies", "PlainText",
      "Projections",
    ]),
  library(
    "Sources/Core/LoadBalancerRules",
    [
      "Basics", "ControllerKit", "KubernetesObjects", "Membership", "PlainText", "Projections",
      "Replication",
    ]),
  library(
    "Sources/Core/VolumeRules",
    [
      "Basics", "ControllerKit", "KubernetesObjects", "Membership", "PlainText", "Projections",
      "Replication",
    ]),
  library(
    "Sources/Core/NodeControllers",
    [
      "Basics", "ControllerKit", "KubernetesObjects", "Membership", "PlainText", "Projections",
      "Replication", "VolumeRules",
    ]),
  library(
    "Sources/Core/IngressRules",
    [
      "AddOnControllers", "Basics", "ControllerKit", "KubernetesObjects", "Membership", "PlainText",
      "Projections", "TraefikReports",
    ]),
  // The list of all controllers, and the conflicts between their settings.
  library(
    "Sources/Core/Controllers",
    [
      "AddOnControllers", "ControllerKit", "IngressRules", "LoadBalancerRules", "Membership",
      "NodeControllers", "Projections", "VolumeRules",
    ]),
  // The messages to a cluster's owner, and which of them are due. Never knows a log or a socket.
  library("Sources/Core/Notifications", ["Basics", "Membership", "PlainText", "Projections"]),
  // Histograms, and pages for Prometheus. Never knows what is measured.
  library("Sources/Core/Monitoring", ["Basics"]),

  // MARK: Platform: the operating system, and C libraries made safe.

  // System calls that Swift lacks.
  .target(name: "CLinux", path: "Sources/Platform/CLinux"),
  .systemLibrary(name: "CLMDB", path: "Sources/Platform/CLMDB", providers: [.apt(["liblmdb-dev"])]),
  .systemLibrary(name: "CYAML", path: "Sources/Platform/CYAML", providers: [.apt(["libyaml-dev"])]),
  .systemLibrary(name: "CZlib", path: "Sources/Platform/CZlib", providers: [.apt(["zlib1g-dev"])]),
  library("Sources/Platform/Zlib", ["CZlib"]),
  // Never knows what the bytes mean.
  library("Sources/Platform/LMDB", ["CLMDB"]),
  // Files that people edit. Yams would bring 45 MB of ICU.
  library("Sources/Platform/YAML", ["CYAML"]),
  // Files, `LocalMachine`, clocks, random numbers, `Failure`, and services.
  library(
    "Sources/Platform/Platform",
    ["Basics", "CLinux", "PlainText", "Logging", "NIOCore", "NIOPosix", "UnixSignals"]),

  // MARK: Storage: logs and records on disk, and questions about them.

  // Entries, votes, hashes and checkpoints. Never knows what a payload means.
  library("Sources/Storage/EventLog", ["Basics", "LMDB", "Platform", "Raft", "Zlib", "Crypto"]),
  // `RequestLog` and `RecordStore`. Never knows what a request does.
  library(
    "Sources/Storage/DatastoreStorage",
    ["Datastore", "LMDB", "Platform", "Raft", "Zlib", "DequeModule"]),
  // Answers about any moment of a `HistorySource`. Never has a clock or a rule of its own.
  library(
    "Sources/Storage/EventHistory",
    ["Basics", "EventLog", "Membership", "PlainText", "Projections", "Raft", "Schema", "Crypto"],
    embed: ["Page/timeline.html", "Page/timeline.css", "Page/timeline.js"]),

  // MARK: Network: keys, TLS, links between nodes, a TCP proxy and etcd's API.

  // A node's key, and the Kubernetes CA.
  library("Sources/Network/Certificates", ["Basics", "Platform", "Crypto", "SwiftASN1", "X509"]),
  // TLS with pinned keys, and the links between servers. Never knows Raft or Membership.
  library(
    "Sources/Network/Transport",
    ["Basics", "Certificates", "Crypto", "NIOCore", "NIOPosix", "NIOSSL", "NIOTLS"]),
  // `TCPProxy`, on epoll.
  library(
    "Sources/Network/Proxy",
    ["Basics", "CLinux", "Transport", "NIOCore", "NIOPosix", "NIOSSL", "NIOTLS"]),
  // etcd's gRPC calls and HTTP pages. Never knows Raft, only an `EtcdBackend`.
  library(
    "Sources/Network/EtcdAPI",
    [
      "Basics", "Datastore", "Monitoring", "NIOCore", "NIOHPACK", "NIOHTTP1", "NIOHTTP2",
      "NIOPosix", "NIOSSL",
    ]),

  // MARK: Node: what the agent and the commands know of a node.

  // The data directory. Never knows a running replica.
  library(
    "Sources/Node/NodeFiles",
    [
      "Basics", "CLinux", "Certificates", "DatastoreStorage", "EventLog", "Membership", "PlainText",
      "Platform", "Raft", "Transport", "HummingbirdTLS", "NIOCore",
    ]),
  // The files with the changes of Kubernetes's objects. Never knows a schema, a clock or a peer.
  library(
    "Sources/Node/ObjectArchive",
    [
      "Basics", "Datastore", "EventHistory", "Membership", "NodeFiles", "PlainText", "Platform",
      "Zlib",
    ]),
  // Flags, environment and agent.yaml, as `AgentSettings`.
  library(
    "Sources/Node/NodeOptions",
    [
      "Basics", "EventHistory", "EventLog", "Membership", "NodeFiles", "PlainText", "Platform",
      "Projections", "YAML", "Logging", "NIOCore",
    ]),
  // The routes (`API`), their types, and the clients.
  library(
    "Sources/Node/AgentAPI",
    [
      "Basics", "Certificates", "EventHistory", "EventLog", "Membership", "NodeFiles",
      "NodeOptions", "PlainText", "Platform", "Projections", "Schema", "Transport", "YAML",
      "AsyncHTTPClient", "Crypto", "NIOCore", "NIOFoundationEssentialsCompat", "NIOHTTP1",
    ]),
  // What commands print, from a live state or from history.
  library(
    "Sources/Node/Reports",
    [
      "AgentAPI", "Basics", "EventHistory", "EventLog", "Membership", "NodeFiles", "PlainText",
      "Platform", "Projections", "Schema", "YAML",
    ]),
  // Runs a `DatastoreReplica` with its threads and files. Never knows the membership, only a
  // `DatastoreHost`.
  library(
    "Sources/Node/DatastoreNode",
    [
      "Basics", "Datastore", "DatastoreStorage", "EtcdAPI", "Monitoring", "Raft", "Replication",
      "Logging", "NIOCore", "NIOPosix",
    ]),
  // An operator's programs, and files for joining nodes. Never knows the agent, only a
  // `HookLogSource`.
  library(
    "Sources/Node/Hooks",
    [
      "AgentAPI", "Basics", "EventHistory", "EventLog", "Membership", "NodeFiles", "NodeOptions",
      "Notifications", "PlainText", "Platform", "Projections", "Crypto", "Logging",
    ]),

  // MARK: Kubernetes: running it, reaching it, and looking like it.

  // A worker's list of API servers, and provider.yaml. Never knows the log.
  library(
    "Sources/Kubernetes/WorkerProxy",
    [
      "AgentAPI", "Basics", "Membership", "NodeFiles", "NodeOptions", "PlainText", "Platform",
      "Projections", "Proxy", "Transport", "YAML", "AsyncHTTPClient", "Logging", "NIOCore",
      "NIOFoundationEssentialsCompat", "NIOHTTP1", "NIOPosix", "NIOSSL", "UnixSignals",
    ]),
  // Fetches and keeps the programs of Kubernetes. Never knows a node or a log.
  library(
    "Sources/Kubernetes/Distribution",
    ["Basics", "Membership", "NodeFiles", "PlainText", "Platform", "Projections", "Crypto"]),
  // Routes, tunnel and firewall for the pods of one node. Never knows the log, only a `RangeTable`.
  library(
    "Sources/Kubernetes/PodNetwork",
    [
      "Basics", "KubernetesObjects", "Membership", "NetworkPolicies", "NodeFiles", "PlainText",
      "Platform",
    ]),
  // Tries what a pod does, and judges the outcomes. Never knows the log, or what else runs.
  library(
    "Sources/Kubernetes/Probes",
    [
      "Basics", "Datastore", "EtcdAPI", "Membership", "PlainText", "Platform", "Projections",
      "NIOCore",
    ]),
  // Calls API servers, and caches what it watches. Never knows what an object should be.
  library(
    "Sources/Kubernetes/KubernetesClient",
    [
      "Basics", "Certificates", "KubernetesObjects", "Membership", "NodeFiles", "PlainText",
      "Platform", "Transport", "AsyncHTTPClient", "NIOCore", "NIOHTTP1", "NIOSSL",
    ]),
  // Wakes controllers, and carries out their changes. Never knows a node, only a `ControllerHost`.
  library(
    "Sources/Kubernetes/ControllerLoop",
    [
      "Basics", "ControllerKit", "KubernetesClient", "KubernetesObjects", "Membership",
      "NodeControllers", "PlainText", "Platform", "Projections", "Replication", "Logging",
    ]),
  // Runs the programs of Kubernetes (`Supervisor`). Never knows the log, the datastore or an
  // object, only a `ComponentHost`.
  library(
    "Sources/Kubernetes/Components",
    [
      "AgentAPI", "Basics", "Certificates", "KubernetesObjects", "Membership", "NodeFiles",
      "NodeOptions", "PlainText", "Platform", "PodNetwork", "Probes", "Proxy", "Transport", "YAML",
      "AsyncHTTPClient", "Crypto", "Logging", "NIOCore", "NIOHTTP1", "NIOPosix", "NIOSSL",
    ]),
  // The folders of volumes: their trash, their way between nodes, and their backups with restic.
  // Never knows the log or an object.
  library(
    "Sources/Kubernetes/Volumes",
    [
      "Basics", "CLinux", "Components", "EventHistory", "Membership", "NodeFiles", "PlainText",
      "Platform", "Projections", "YAML", "Crypto",
    ]),
  // Shows a state as objects of Kubernetes. Never knows a connection.
  library(
    "Sources/Kubernetes/KubernetesAPI",
    ["Basics", "EventHistory", "Membership", "PlainText", "Projections"]),
  // The messages of MicroK8s's client. Never knows who may join.
  library("Sources/Kubernetes/MicroK8s", ["Basics", "EventHistory", "Membership", "PlainText"]),

  // MARK: Agent: the process that runs a node.

  // `NodeChange`, its plans and their runner; repair and restore of a stopped node.
  library(
    "Sources/Agent/NodeChanges",
    [
      "AgentAPI", "Basics", "Certificates", "Datastore", "DatastoreNode", "EventHistory",
      "EventLog", "Hooks", "Membership", "NodeFiles", "NodeOptions", "PlainText", "Platform",
      "Projections", "Raft", "Replication", "Reports", "Schema", "WorkerProxy", "Crypto", "Logging",
      "NIOPosix",
    ]),
  // What features are made of: `Keeper` and its loop, the `ConditionBoard`, jobs, and `NodeAccess`.
  library(
    "Sources/Agent/NodeKit",
    [
      "AgentAPI", "Basics", "Components", "ControllerKit", "ControllerLoop", "Datastore",
      "Distribution", "KubernetesClient", "KubernetesObjects", "Membership", "NodeControllers",
      "NodeFiles", "NodeOptions", "Notifications", "PlainText", "Platform", "Projections", "Proxy",
      "Transport", "VolumeRules", "Logging", "NIOCore",
    ]),
  // The features. Each has its routes, keepers and commands, and knows neither `RunningNode` nor
  // another feature.
  library(
    "Sources/Agent/StorageFeature",
    [
      "AgentAPI", "Basics", "Components", "ControllerKit", "ControllerLoop", "KubernetesClient",
      "KubernetesObjects", "Membership", "NodeFiles", "NodeKit", "NodeOptions", "PlainText",
      "Platform", "Projections", "VolumeRules", "Volumes", "Logging", "NIOCore", "NIOHTTP1",
    ]),
  library(
    "Sources/Agent/IngressFeature",
    [
      "AgentAPI", "Basics", "Certificates", "ControllerKit", "EventHistory", "IngressRules",
      "KubernetesClient", "KubernetesObjects", "Membership", "NodeFiles", "NodeKit", "NodeOptions",
      "PlainText", "Platform", "Projections", "TraefikReports", "YAML", "Crypto", "Logging",
      "NIOHTTP1",
    ]),
  library(
    "Sources/Agent/NetworkFeature",
    [
      "AddOnControllers", "AgentAPI", "Basics", "Components", "ControllerKit", "ControllerLoop",
      "KubernetesClient", "KubernetesObjects", "LoadBalancerRules", "Membership", "NetworkPolicies",
      "NodeFiles", "NodeKit", "NodeOptions", "Platform", "PodNetwork", "Probes", "Projections",
      "Logging", "NIOCore", "NIOHTTP1",
    ]),
  library(
    "Sources/Agent/SoftwareFeature",
    [
      "AgentAPI", "Basics", "Components", "Distribution", "Membership", "NodeFiles", "NodeKit",
      "NodeOptions", "PlainText", "Platform", "Projections", "Logging", "NIOHTTP1",
    ]),
  library(
    "Sources/Agent/ObjectHistoryFeature",
    [
      "AgentAPI", "Basics", "ControllerKit", "Datastore", "EventHistory", "Hooks", "Membership",
      "NodeFiles", "NodeKit", "NodeOptions", "ObjectArchive", "PlainText", "Platform",
      "Projections", "Logging", "NIOHTTP1",
    ]),
  library(
    "Sources/Agent/NotifyFeature",
    [
      "AgentAPI", "Basics", "Membership", "NodeFiles", "NodeKit", "NodeOptions", "Notifications",
      "PlainText", "Platform", "Projections", "Logging", "NIOHTTP1",
    ]),
  // The acts of a node's life, each with its rules, steps and messages. Never knows `RunningNode`.
  library(
    "Sources/Agent/Lifecycle",
    [
      "AgentAPI", "Basics", "Controllers", "Membership", "NodeChanges", "NodeFiles", "NodeOptions",
      "PlainText", "Platform", "Projections", "Schema", "Logging",
    ]),
  // A running `ControlPlane` or `WorkerNode`, and `RunningNode`, which says which it is.
  library(
    "Sources/Agent/NodeRuntime",
    [
      "AgentAPI", "Basics", "Certificates", "Components", "ControllerLoop", "Datastore",
      "DatastoreNode", "DatastoreStorage", "EtcdAPI", "EventHistory", "EventLog", "Hooks",
      "KubernetesClient", "Lifecycle", "Membership", "Monitoring", "NodeChanges", "NodeFiles",
      "NodeKit", "NodeOptions", "Notifications", "PlainText", "Platform", "PodNetwork",
      "Projections", "Proxy",
      "Raft", "Replication", "Reports", "Schema", "Transport", "Volumes", "WorkerProxy", "Logging",
      "NIOCore", "NIOPosix", "NIOSSL",
    ]),
  // Gives the acts their access to a running node, and has its other commands and questions.
  library(
    "Sources/Agent/NodeCommands",
    [
      "AddOnControllers", "AgentAPI", "Basics", "Certificates", "Components", "ControllerKit",
      "ControllerLoop", "DatastoreNode", "Distribution", "EventHistory", "EventLog", "Hooks",
      "IngressFeature", "IngressRules", "KubernetesClient", "KubernetesObjects", "Lifecycle",
      "LoadBalancerRules", "Membership", "MicroK8s", "Monitoring", "NetworkFeature", "NodeChanges",
      "NodeControllers", "NodeFiles", "NodeKit", "NodeOptions", "NodeRuntime", "Notifications",
      "NotifyFeature", "PlainText", "Platform", "PodNetwork", "Projections", "Proxy", "Raft",
      "Replication", "Reports", "Schema", "SoftwareFeature", "StorageFeature", "Transport",
      "WorkerProxy", "Logging", "NIOCore", "NIOHTTP1", "NIOPosix",
    ]),
  // The handlers of the routes, and the read-only Kubernetes API.
  library(
    "Sources/Agent/AgentServer",
    [
      "AgentAPI", "Basics", "Certificates", "Components", "ControllerKit", "ControllerLoop",
      "DatastoreNode", "EventHistory", "EventLog", "Hooks", "KubernetesAPI", "Lifecycle",
      "Membership", "MicroK8s", "Monitoring", "NodeCommands", "NodeFiles", "NodeKit", "NodeOptions",
      "NodeRuntime", "ObjectArchive", "ObjectHistoryFeature", "PlainText", "Platform",
      "Projections", "Proxy", "Replication", "Reports", "Schema", "StorageFeature", "Transport",
      "Crypto", "HTTPTypes", "Hummingbird", "HummingbirdCore", "HummingbirdTLS", "Logging",
      "NIOCore", "NIOHTTP1", "NIOHTTPTypes", "NIOPosix", "NIOSSL", "ServiceLifecycle",
    ]),
  // The jobs in the background, and `Services`, which lists them.
  library(
    "Sources/Agent/NodeServices",
    [
      "AgentAPI", "Basics", "Certificates", "Components", "ControllerKit", "ControllerLoop",
      "Controllers", "Datastore", "Distribution", "EtcdAPI", "Hooks", "IngressFeature",
      "KubernetesClient", "KubernetesObjects", "Lifecycle", "LoadBalancerRules", "Membership",
      "NetworkFeature", "NodeCommands", "NodeControllers", "NodeFiles", "NodeKit", "NodeOptions",
      "NodeRuntime", "NotifyFeature", "ObjectHistoryFeature", "PlainText", "Platform",
      "PodNetwork", "Projections", "Proxy", "Replication", "Schema", "SoftwareFeature",
      "StorageFeature", "Transport", "Volumes", "WorkerProxy", "AsyncHTTPClient", "Crypto",
      "Logging", "NIOCore", "NIOHTTP1", "NIOSSL",
    ]),
  // Options, signals and wiring. Only `muster agent` imports it.
  library(
    "Sources/Agent/Agent",
    [
      "AgentAPI", "AgentServer", "Basics", "Certificates", "Components", "EventHistory", "EventLog",
      "Hooks", "Lifecycle", "Membership", "NodeChanges", "NodeCommands", "NodeFiles", "NodeKit",
      "NodeOptions", "NodeRuntime", "NodeServices", "PlainText", "Platform", "WorkerProxy",
      "Logging", "UnixSignals",
    ]),

  // MARK: Operations: what operators do beside the agent.

  // Exports, loads and moves objects. A client like others, so it never knows the log or the disk.
  library(
    "Sources/Operations/DatastoreCopy",
    [
      "Basics", "Datastore", "EtcdAPI", "Membership", "NodeFiles", "PlainText", "Platform",
      "Transport", "Crypto", "NIOSSL",
    ]),
  // The exports and a node's files in one encrypted file. Never runs in the agent.
  library(
    "Sources/Operations/Backup",
    [
      "AgentAPI", "Basics", "Certificates", "DatastoreCopy", "EventHistory", "EventLog",
      "Membership", "NodeChanges", "NodeFiles", "NodeOptions", "PlainText", "Platform", "Reports",
      "Crypto", "CryptoExtras",
    ]),
  // Reads the files that operators give for settings. Never runs in the agent.
  library(
    "Sources/Operations/SettingInput",
    [
      "Backup", "Basics", "Components", "Membership", "NodeOptions", "Notifications", "PlainText",
      "Platform", "Volumes", "YAML", "SwiftASN1",
    ]),
  // Shows objects as they were, and plans an undo. Never runs in the agent.
  library(
    "Sources/Operations/PastObjects",
    [
      "Basics", "CLinux", "Certificates", "Components", "Datastore", "EtcdAPI", "KubernetesObjects",
      "Membership", "NodeFiles", "ObjectArchive", "PlainText", "Platform", "Projections", "NIOCore",
      "NIOPosix",
    ]),
  // Gathers facts, changes nothing, and evaluates pure checks.
  library(
    "Sources/Operations/Doctor",
    [
      "AgentAPI", "Basics", "Certificates", "EventHistory", "EventLog", "Hooks", "Membership",
      "NodeFiles", "NodeOptions", "PlainText", "Platform", "Projections", "Transport",
      "WorkerProxy", "YAML", "NIOCore", "NIOPosix",
    ]),

  // MARK: Simulation: whole clusters as values, with faults drawn from a seed.

  // Judges what clients saw.
  library("Sources/Simulation/Linearizability"),
  // Runs replicas in a `World`, and checks `Invariants` after each step.
  library(
    "Sources/Simulation/Simulator",
    [
      "Basics", "ControllerKit", "Datastore", "KubernetesObjects", "Linearizability", "Membership",
      "Notifications", "Projections", "Raft", "Replication", "Schema", "VolumeRules",
    ]),
  // Dead machines and floating addresses, on a model of the log and of Kubernetes.
  library(
    "Sources/Simulation/FailoverSimulator",
    [
      "Basics", "ControllerKit", "KubernetesObjects", "Membership", "NodeControllers", "Raft",
      "Replication", "Simulator",
    ]),
  // Worlds that follow a script.
  library(
    "Sources/Simulation/Scenarios",
    ["Basics", "Membership", "Raft", "Replication", "Schema", "Simulator"]),

  // MARK: Programs: words in, words out.

  // One file for each subcommand. Never knows a rule, and decides nothing.
  program(
    "Sources/Programs/muster",
    [
      "Agent", "AgentAPI", "Backup", "Basics", "CLinux", "Components", "DatastoreCopy",
      "Distribution", "Doctor", "EventHistory", "KubernetesObjects", "Membership", "NetworkFeature",
      "NetworkPolicies", "NodeChanges", "NodeCommands", "NodeFiles", "NodeOptions", "ObjectArchive",
      "ObjectHistoryFeature", "PastObjects", "PlainText", "Platform", "PodNetwork", "Projections",
      "Reports", "SettingInput", "SoftwareFeature", "StorageFeature", "Volumes", "WorkerProxy",
      "YAML", "ArgumentParser", "NIOCore", "NIOPosix",
    ]),
  program("Sources/Programs/muster-sim", ["FailoverSimulator", "Raft", "Scenarios", "Simulator"]),
  // Without package access, it sees Raft as other packages do.
  program("Sources/Programs/raft-example", ["Raft"], packageAccess: false),
]

/// What `swift test` runs. The tests that search many cases are targets of tools/optimised-tests.
let laws: [Target] = [
  .target(name: "TestProcess", path: "Tests/Platform/TestProcess"),
  library("Tests/Platform/TestSupport"),
  library("Tests/Platform/Fakes", ["Basics", "Platform"]),
  .target(name: "Allocations", path: "Tests/Core/Allocations"),
  tests(
    "Tests/Core/ControllersTests",
    [
      "AddOnControllers", "Basics", "ControllerKit", "ControllerLoop", "Controllers",
      "FakeKubernetes", "Fakes", "IngressRules", "KubernetesClient", "KubernetesObjects",
      "LoadBalancerRules", "Membership", "NetworkPolicies", "NodeControllers", "PlainText",
      "Platform", "Projections", "Raft", "Replication", "TraefikReports", "VolumeRules", "Logging",
    ]),
  tests(
    "Tests/Core/MembershipTests", ["Basics", "Membership", "PlainText", "Raft", "TestSupport"],
    exclude: ["RolePolicyOracleTests.swift"]),
  tests("Tests/Core/MonitoringTests", ["Basics", "Monitoring"]),
  tests("Tests/Core/NotificationsTests", ["Basics", "Membership", "Notifications", "PlainText"]),
  tests(
    "Tests/Core/NetworkPoliciesTests",
    ["Basics", "KubernetesObjects", "Membership", "NetworkPolicies", "PlainText", "Raft"]),
  tests("Tests/Core/ProjectionsTests", ["Basics", "Membership", "Projections", "TestSupport"]),
  tests("Tests/Core/RaftTests", ["Raft"]),
  tests(
    "Tests/Core/ReplicationTests",
    [
      "Allocations", "Basics", "Membership", "Projections", "Raft", "Replication", "Schema",
      "Simulator", "TestSupport",
    ]),
  tests(
    "Tests/Core/SchemaTests",
    ["Basics", "Membership", "PlainText", "Raft", "Schema", "TestSupport"]),
  tests("Tests/Platform/LMDBTests", ["LMDB", "Raft", "TestSupport"]),
  tests("Tests/Platform/YAMLTests", ["YAML"]),
  tests(
    "Tests/Storage/CrashTests", ["EventLog", "Raft", "TestSupport", "datastore-load", "log-load"],
    exclude: ["Shim"]),
  tests(
    "Tests/Storage/DatastoreStorageTests",
    [
      "Basics", "Datastore", "DatastoreNode", "DatastoreStorage", "LMDB", "Raft", "Replication",
      "TestSupport", "Zlib",
    ]),
  tests("Tests/Storage/EventLogTests", ["Basics", "EventLog", "LMDB", "Raft", "TestSupport"]),
  tests(
    "Tests/Storage/EventHistoryTests",
    [
      "Basics", "EventHistory", "EventLog", "Membership", "PlainText", "Projections", "Raft",
      "Schema", "TestSupport", "YAML", "Crypto",
    ]),
  tests("Tests/Storage/PeerDataTests", ["EventLog", "Raft"]),
  tests("Tests/Storage/StoreTests", ["Datastore", "DatastoreStorage", "Raft", "TestSupport"]),
  program("Tests/Storage/datastore-load", ["Datastore", "DatastoreStorage", "Raft"]),
  program("Tests/Storage/log-load", ["EventLog", "Raft"]),
  tests(
    "Tests/Network/EtcdAPITests",
    [
      "Allocations", "Basics", "Datastore", "DatastoreCopy", "DatastoreNode", "EtcdAPI",
      "EtcdTestClient", "Monitoring", "Raft", "Replication", "Logging", "NIOCore", "NIOHTTP1",
      "NIOPosix",
    ]),
  library(
    "Tests/Network/EtcdTestClient",
    ["Datastore", "EtcdAPI", "NIOCore", "NIOHPACK", "NIOHTTP2", "NIOPosix"]),
  tests(
    "Tests/Network/TransportTests",
    [
      "Basics", "CLinux", "Certificates", "Platform", "Proxy", "TestSupport", "Transport",
      "NIOCore", "NIOPosix", "NIOSSL", "X509",
    ]),
  tests(
    "Tests/Node/NodeTests",
    [
      "AgentAPI", "Basics", "Certificates", "EventHistory", "Hooks", "Membership", "NodeFiles",
      "NodeOptions", "Platform", "Projections", "Schema", "TestSupport",
    ]),
  tests(
    "Tests/Kubernetes/ComponentsTests",
    [
      "AgentAPI", "Basics", "Certificates", "Components", "Distribution", "Fakes",
      "KubernetesObjects", "Membership", "NodeFiles", "NodeOptions", "NodeServices", "Platform",
      "PodNetwork", "Probes", "Projections", "SettingInput", "Transport", "Volumes", "Logging",
    ]),
  tests(
    "Tests/Kubernetes/KubernetesTests",
    [
      "AgentAPI", "Basics", "Certificates", "EventHistory", "KubernetesAPI", "Membership",
      "MicroK8s", "NodeCommands", "NodeFiles", "PlainText", "Platform", "PodNetwork", "Projections",
      "Proxy", "Transport", "WorkerProxy", "NIOSSL",
    ]),
  library(
    "Tests/Kubernetes/FakeKubernetes",
    ["KubernetesClient", "KubernetesObjects", "PlainText", "Platform"]),
  tests(
    "Tests/Kubernetes/KubernetesClientTests",
    [
      "Basics", "FakeKubernetes", "Fakes", "KubernetesClient", "KubernetesObjects", "Membership",
      "NodeFiles", "PlainText", "Platform", "NIOPosix",
    ]),
  tests(
    "Tests/Agent/AgentTests",
    [
      "AgentAPI", "AgentServer", "Basics", "Certificates", "Components", "ControllerKit",
      "Datastore", "Distribution", "EventHistory", "EventLog", "FakeKubernetes", "Fakes", "Hooks",
      "IngressFeature", "IngressRules", "KubernetesClient", "KubernetesObjects", "Membership",
      "NetworkFeature", "NetworkPolicies", "NodeChanges", "NodeCommands", "NodeFiles", "NodeKit",
      "NodeOptions", "NodeRuntime", "NodeServices", "Notifications", "NotifyFeature",
      "ObjectHistoryFeature", "PlainText", "Platform", "PodNetwork", "Probes", "Projections",
      "Raft", "Replication", "Reports", "Schema", "SoftwareFeature", "StorageFeature", "Volumes",
      "WorkerProxy", "Logging", "NIOCore",
    ]),
  tests(
    "Tests/Agent/LifecycleTests",
    [
      "AgentAPI", "Basics", "Fakes", "Lifecycle", "Membership", "NodeChanges", "NodeFiles",
      "NodeOptions", "PlainText", "Platform", "Projections", "Schema", "Logging",
    ]),
  tests(
    "Tests/Operations/BackupTests",
    [
      "AgentAPI", "Backup", "Basics", "Certificates", "Datastore", "DatastoreCopy", "Membership",
      "NodeCommands", "NodeFiles", "NodeOptions", "NodeRuntime", "PlainText", "Platform",
      "Projections", "Raft", "Crypto",
    ]),
  tests(
    "Tests/Operations/PastObjectsTests",
    [
      "Basics", "Datastore", "EventHistory", "KubernetesObjects", "Membership", "ObjectArchive",
      "PastObjects", "PlainText", "Platform", "Raft",
    ]),
  tests(
    "Tests/Operations/FuzzTests",
    [
      "AgentAPI", "Backup", "Basics", "Datastore", "DatastoreCopy", "Distribution", "Membership",
      "ObjectArchive", "PlainText", "Platform", "Raft", "Replication", "Schema", "YAML", "Zlib",
      "Crypto",
    ]),
  tests(
    "Tests/Operations/DoctorTests",
    [
      "AgentAPI", "Basics", "Certificates", "Components", "Doctor", "Hooks", "Membership",
      "NodeFiles", "NodeOptions", "PlainText", "Platform", "PodNetwork", "Projections",
      "Replication", "Reports", "WorkerProxy", "YAML",
    ]),
  tests(
    "Tests/Simulation/ShortSimulationTests",
    [
      "Basics", "FailoverSimulator", "Membership", "Projections", "Raft", "Replication",
      "Scenarios", "Simulator",
    ]),
  tests("Tests/Programs/TidyTests"),
]

let integrationTests: [Target] = [
  // These run restic and traefik.
  tests(
    "Tests/Integration/ExternalProgramTests",
    [
      "AgentAPI", "Basics", "Membership", "NodeFiles", "Platform", "Projections", "Proxy",
      "Volumes", "WorkerProxy",
    ]),
  // These run the built program. tools/test gives each suite a process of its own.
  tests(
    "Tests/Integration/ProgramTests",
    ["Datastore", "EtcdAPI", "EtcdTestClient", "Linearizability", "Raft"]),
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
  targets: layers + laws + (hasIntegrationTests ? integrationTests : [])
)

// SwiftPM compiles a target again only if a direct dependency changes. But the target's code also
// has the sizes of types from indirect ones, and would go stale. So these become direct ones.
for target in package.targets {
  var users = [target]
  var reached: Set<String> = []
  while let user = users.popLast() {
    for case .targetItem(let name, _) in user.dependencies where reached.insert(name).inserted {
      if user !== target { target.dependencies.append(.target(name: name)) }
      users += package.targets.filter { $0.name == name }
    }
  }
}
