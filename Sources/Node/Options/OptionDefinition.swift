// The table of the agent's options. A row gives an option its flag and help, its environment
// variable, its key in agent.yaml and its line in `agent-options`.

import Basics

/// One option of the agent.
package struct OptionDefinition: Sendable {
  package typealias Path<Value> = any WritableKeyPath<AgentOptions, Value> & Sendable

  /// The property that has the value, and what `--help` calls the value.
  package enum Property: Sendable {
    case text(Path<String?>, String)
    case number(Path<Int?>, String)
    case list(Path<[String]>, String)
    case boolean(Path<Bool?>)
    /// A path, which `AgentOptions.merged` makes absolute.
    case directory(Path<String?>)
  }

  /// The flag without its dashes, and the key in `agent.yaml`.
  package let name: String
  package let property: Property
  /// A sentence without its full stop.
  private let summary: String
  /// The default value, or words that describe it.
  let defaultText: String?
  /// Returns the value of the node's last run, for options that a node remembers.
  let recorded: (@Sendable (NodeFile) -> String)?

  private init(
    _ name: String, _ property: Property, _ summary: String, default defaultText: String? = nil,
    recorded: (@Sendable (NodeFile) -> String)? = nil
  ) {
    self.name = name
    self.property = property
    self.summary = summary
    self.defaultText = defaultText
    self.recorded = recorded
  }

  /// The text for `--help`.
  package var help: String { summary + (defaultText.map { " (default: \($0))." } ?? ".") }
  /// The name of the environment variable.
  var variable: String { "MUSTER_" + name.uppercased().replacing("-", with: "_") }

  /// Returns the value as its environment variable would have it; nil if it was not given.
  func text(in options: AgentOptions) -> String? {
    switch property {
    case .text(let path, _), .directory(let path): options[keyPath: path]
    case .number(let path, _): options[keyPath: path]?.description
    case .boolean(let path): options[keyPath: path]?.description
    case .list(let path, _):
      options[keyPath: path].isEmpty ? nil : options[keyPath: path].joined(separator: ",")
    }
  }

  /// Every option that `agent.yaml` may have.
  package static let all: [OptionDefinition] = node + services + logging

  /// A node's name and addresses.
  package static let node: [OptionDefinition] = [
    Self(
      "name", .text(\.name, "name"), "The node's name, unique in its cluster",
      default: "the host name", recorded: { $0.name }),
    Self(
      "address", .text(\.address, "addr"), "The address that others use; the node remembers it",
      default: "the default route's", recorded: { $0.address }),
    Self(
      "listen", .text(\.listen, "addr"), "Where to bind; behind NAT, the machine's own address",
      default: "as --address"),
    Self(
      "extra-address", .list(\.extraAddresses, "addr"),
      "A further address of this node, repeatable", default: "all; with --address none"),
    Self(
      "cluster-port", .number(\.clusterPort, "port"), "The cluster API",
      default: "\(OptionDefault.clusterPort)", recorded: { "\($0.clusterPort)" }),
    Self(
      "datastore-port", .number(\.datastorePort, "port"), "Raft",
      default: "\(OptionDefault.datastorePort)", recorded: { "\($0.datastorePort)" }),
    Self(
      "apiserver-port", .number(\.apiserverPort, "port"),
      "This node's proxy to the API servers; without Kubernetes, the read-only API",
      default: "\(OptionDefault.apiserverPort)", recorded: { "\($0.apiserverPort)" }),
    Self(
      "apiserver-endpoint", .text(\.apiserverEndpoint, "host:port"),
      "A kube-apiserver that you run on this node. Without --kubernetes, muster then runs none"),
    Self(
      "datastore-api", .text(\.datastoreAPI, "address"),
      "Serve the Kubernetes datastore here, to clients with a certificate; http://127.0.0.1:PORT "
        + "serves binaries of this machine without one", default: "only datastore.sock"),
    Self(
      "failure-domain", .text(\.failureDomain, "text"), "Voters are spread over these",
      default: "1"),
    Self(
      "peer", .list(\.peers, "name=addr"),
      "The new address of a node that moved while this one was down, repeatable: n2=10.0.0.2"),
    Self(
      "accept-microk8s", .boolean(\.acceptsMicroK8s),
      "Let MicroK8s's own workers join although no --apiserver-endpoint is known"),
    Self("no-proxy", .boolean(\.hasNoProxy), "Do not run a proxy to the API servers on this node"),
  ]

  /// What a running agent does beside the membership.
  private static let services: [OptionDefinition] = [
    Self(
      "kubernetes", .directory(\.kubernetes), "Run Kubernetes from the binaries in this directory"),
    Self(
      "label", .list(\.labels, "key=value"), "A label with which the Node registers, repeatable"),
    Self(
      "taint", .list(\.taints, "key=value:effect"), "Likewise a taint, like gpu=true:NoSchedule"),
    Self(
      "pod-range", .text(\.podRange, "range"),
      "The addresses of a new cluster's pods; two CIDRs with a comma for dual stack",
      default: "10.244.0.0/16"),
    Self(
      "service-range", .text(\.serviceRange, "range"), "Likewise, those of its services",
      default: "10.96.0.0/16"),
    Self(
      "cluster-domain", .text(\.clusterDomain, "name"), "The DNS domain of a new cluster",
      default: "cluster.local"),
    Self(
      "backup", .text(\.backup, "schedule"),
      "Make backups on this schedule, like \"every 6h, keep 12, to DIRECTORY\""),
    Self(
      "hook-timeout", .text(\.hookTimeout, "duration"),
      "How long one program in DATA_DIR/hooks.d may take",
      default: "\(OptionDefault.hookTimeout.wholeSeconds)s"),
    Self(
      "watch-progress", .text(\.watchProgress, "duration"),
      "How often the datastore tells silent watches the current revision",
      default: "\(OptionDefault.watchProgress.wholeSeconds)s"),
    Self(
      "metrics", .text(\.metrics, "host:port"),
      "Serve metrics to Prometheus here, over plain HTTP. Clients of other machines need the "
        + "token in DATA_DIR/metrics-token"),
  ]

  /// The log of a long-running command.
  package static let logging: [OptionDefinition] = [
    Self(
      "log-level", .text(\.logLevel, "level"),
      "trace, debug, info, notice, warning, error or critical", default: "info"),
    Self(
      "log-format", .text(\.logFormat, "format"), "text or json, on standard error",
      default: "text"),
  ]
}

/// The defaults that are numbers.
enum OptionDefault {
  static let clusterPort = 25000
  static let datastorePort = 19001
  static let apiserverPort = 16443
  static let hookTimeout = Duration.seconds(60)
  static let watchProgress = Duration.seconds(5)
}
