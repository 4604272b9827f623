// JSON types with which a node joins a cluster, and learns where its servers are. Their keys are as
// stable as those of the cluster API.

package import Basics
package import Membership

/// `POST /v1/join` on the cluster port: a node asks to become a member. Its key is the one of its
/// TLS client certificate.
package struct JoinRequest: Codable, Sendable {
  package var command: String
  /// 32 hex digits.
  package var token: String
  package var node: String
  package var name: String
  /// `worker` or `control-plane`.
  package var role: String
  package var clusterAddress: String
  package var datastoreAddress: String?
  package var apiserverAddress: String?
  package var extraAddresses: [String]
  package var failureDomain: String
  package var version: String
  package var eventFormat: Int
  /// The newest event schema that the node reads; nil from release 0.1.0, which reads schema 1.
  package var newestEventFormat: Int?
  /// Milliseconds since 1970, to measure the clock offset.
  package var clock: Int64
  /// Checks only whether the node would be admitted.
  package var dryRun: Bool
  /// True for the dry run of a real join. A refusal ends that join, so the server logs it.
  package var precedesJoin: Bool?
  /// The member to be replaced: a name, an id or an address.
  package var replaces: String?
  /// The old cluster of a worker that moves to the cluster that succeeds it. The worker's agent
  /// does not use the key of this request yet.
  package var follows: String?
  /// The networks of its machine, like `192.168.1.0/24`; nil from earlier releases.
  package var networks: [String]?
  /// True if it would take the programs of Kubernetes from the cluster, and has not yet done so.
  package var takesPrograms: Bool?

  package init(
    command: String, token: String, node: String, name: String, role: String,
    clusterAddress: String, datastoreAddress: String? = nil, apiserverAddress: String? = nil,
    extraAddresses: [String], failureDomain: String, version: String, eventFormat: Int,
    newestEventFormat: Int? = nil, clock: Int64, dryRun: Bool, replaces: String? = nil
  ) {
    self.command = command
    self.token = token
    self.node = node
    self.name = name
    self.role = role
    self.clusterAddress = clusterAddress
    self.datastoreAddress = datastoreAddress
    self.apiserverAddress = apiserverAddress
    self.extraAddresses = extraAddresses
    self.failureDomain = failureDomain
    self.version = version
    self.eventFormat = eventFormat
    self.newestEventFormat = newestEventFormat
    self.clock = clock
    self.dryRun = dryRun
    self.replaces = replaces
  }
}

/// The answer to `JoinRequest`: what a new member starts with.
package struct JoinAnswer: Codable, Sendable {
  package var cluster: String
  package var incarnation: UInt64
  /// Index of the `node.joined` event; 0 in a dry run.
  package var index: UInt64
  package var name: String
  package var endpoints: EndpointsAnswer
  /// The control-plane nodes that a new one connects to.
  package var members: [MemberAddress]
  /// The signed introductions in hex: the node's own and those it rests on, oldest first.
  package var introductions: [String]
  /// The Kubernetes CA as PEM. Only control-plane nodes receive its key.
  package var kubernetesCA: String?
  package var kubernetesKey: String?
  package var clock: Int64
  /// Secret files for software that runs beside muster on the new member.
  package var bundle: [BundleFile]?
  /// A warning for the operator of the new member.
  package var warning: String?
  /// The cluster's newest recovery; nil if it had none.
  package var recovery: RecoveryMark?
  /// In a dry run: the cluster's `ProgramSet`, and whether it has muster's network.
  package var programs: String?
  package var hasNetwork: Bool?
  /// In a dry run: the cluster's setting for kube-proxy's mode; nil if it has none.
  package var proxyMode: String?
  /// In a dry run: true if the pods' traffic is encrypted once this machine has joined.
  package var isEncrypted: Bool?

  package init(
    cluster: String, incarnation: UInt64, index: UInt64, name: String, endpoints: EndpointsAnswer,
    members: [MemberAddress], introductions: [String], kubernetesCA: String? = nil,
    kubernetesKey: String? = nil, clock: Int64
  ) {
    self.cluster = cluster
    self.incarnation = incarnation
    self.index = index
    self.name = name
    self.endpoints = endpoints
    self.members = members
    self.introductions = introductions
    self.kubernetesCA = kubernetesCA
    self.kubernetesKey = kubernetesKey
    self.clock = clock
  }
}

/// The addresses and the key of a control-plane node.
package struct MemberAddress: Codable, Sendable, Equatable {
  package var node: String
  package var name: String
  package var datastore: String
  package var cluster: String
  /// The hex SHA-256 of its public key.
  package var key: String
  /// The index of the event that made it a control-plane node; nil from earlier versions.
  package var since: UInt64?
  /// Whether the cluster is in contact with it; nil unless the answer is to a dry run.
  package var isInContact: Bool?

  package init(
    node: String, name: String, datastore: String, cluster: String, key: String,
    since: UInt64? = nil
  ) {
    self.node = node
    self.name = name
    self.datastore = datastore
    self.cluster = cluster
    self.key = key
    self.since = since
  }
}

/// `GET /v1/endpoints`: the API servers, and the control-plane nodes to poll next.
package struct EndpointsAnswer: Codable, Sendable, Equatable {
  package struct ListedServer: Codable, Sendable, Equatable {
    package var node: String
    package var name: String
    /// Its API server; nil if clients should avoid it, because the node is suspected or not ready.
    package var apiserver: String?
    /// Its API server if that was ready when contact with its agent was lost. Proxies use it as
    /// long as it is healthy.
    package var unwatched: String?
    package var cluster: String
    package var key: String

    package init(
      node: String, name: String, apiserver: String? = nil, unwatched: String? = nil,
      cluster: String, key: String
    ) {
      self.node = node
      self.name = name
      self.apiserver = apiserver
      self.unwatched = unwatched
      self.cluster = cluster
      self.key = key
    }
  }
  package var cluster: String
  package var incarnation: UInt64
  /// The index of the last change.
  package var index: UInt64
  package var servers: [ListedServer]
  /// True if the caller has a newer list, but a leader confirmed this one: the control plane was
  /// restored to an earlier state.
  package var isRestored: Bool?
  /// Nil if the Kubernetes CA was never replaced.
  package var rotation: RotationNotice?

  package init(cluster: String, incarnation: UInt64, index: UInt64, servers: [ListedServer]) {
    self.cluster = cluster
    self.incarnation = incarnation
    self.index = index
    self.servers = servers
  }

  /// The addresses for provider.yaml, sorted.
  package var addresses: [String] { servers.compactMap(\.apiserver).sorted() }

  /// The API servers that a proxy tries, after a health check of its own.
  package var candidates: [Address] {
    servers.compactMap { ($0.apiserver ?? $0.unwatched).flatMap { Address($0) } }
  }
}

/// A file for a joining node.
package struct BundleFile: Codable, Equatable, Sendable {
  /// The path below the directory, with slashes.
  package var path: String
  /// Base64.
  package var content: String

  package init(path: String, content: String) {
    self.path = path
    self.content = content
  }
}

extension NodeFile {
  /// Enters the incarnation of the node that gave this answer.
  package mutating func adopt(_ answer: JoinAnswer) {
    recovery = answer.recovery
    guard let incarnation = recovery?.incarnation else { return }
    promisedIncarnation = max(promisedIncarnation ?? 0, incarnation)
  }
}

extension JoinString {
  /// What node.json remembers of the string, so that repeating the join succeeds.
  package var digest: String { Basics.Digest(secret: address + "/" + token).description }
}
