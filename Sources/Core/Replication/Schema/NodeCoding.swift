// Encodes what the log records about a machine.

import Basics
import Membership

extension WireAddress {
  init(_ value: Address) {
    self.init()
    host = value.host.description
    port = UInt32(value.port)
  }
}

extension Address {
  init(_ wire: WireAddress) throws(MalformedData) {
    let host: Host
    do { host = try Host(parsing: wire.host) } catch {
      throw .invalid("Address.host", why: "is no IP address or host name")
    }
    guard let port = UInt16(exactly: wire.port), let value = Address(host: host, port: port) else {
      throw .invalid("Address.port", why: "is \(wire.port)")
    }
    self = value
  }
}

extension WireEndpoints {
  init(_ value: Endpoints) {
    self.init()
    cluster = WireAddress(value.cluster)
    if let address = value.datastore { datastore = WireAddress(address) }
    if let address = value.apiserver { apiserver = WireAddress(address) }
    extra = value.extra.map(WireAddress.init)
  }
}

extension Endpoints {
  init(_ wire: WireEndpoints) throws(MalformedData) {
    guard wire.hasCluster else { throw .missing("Endpoints.cluster") }
    self.init(
      cluster: try Address(wire.cluster),
      datastore: wire.hasDatastore ? try Address(wire.datastore) : nil,
      apiserver: wire.hasApiserver ? try Address(wire.apiserver) : nil,
      extra: try wire.extra.map { (address) throws(MalformedData) in try Address(address) })
  }
}

extension WireNodeRecord {
  init(_ value: NodeRecord) {
    self.init()
    id = value.id.rawValue
    name = value.name
    role = WireNodeRole(value.role)
    endpoints = WireEndpoints(value.endpoints)
    key = blob(value.key.bytes)
    failureDomain = value.domainField
    version = value.versionField
  }
}

extension NodeRecord {
  init(_ wire: WireNodeRecord) throws(MalformedData) {
    guard wire.hasEndpoints else { throw .missing("NodeRecord.endpoints") }
    guard !wire.name.isEmpty else { throw .missing("NodeRecord.name") }
    self.init(
      id: try nodeID(wire.id, "NodeRecord.id"), name: wire.name,
      role: try enumValue(wire.role, as: NodeRole.self, "NodeRecord.role"),
      endpoints: try Endpoints(wire.endpoints),
      key: try digest(wire.key, "NodeRecord.key"), failureDomain: wire.failureDomain,
      version: wire.hasDetails ? try wire.details.field(withRelease: wire.version) : wire.version)
  }
}

extension WireNodeRole {
  init(_ value: NodeRole) {
    switch value {
    case .controlPlane: self = .controlPlane
    case .worker: self = .worker
    }
  }
}

extension WireDatastoreRole {
  init(_ value: DatastoreRole?) {
    switch value {
    case .voter: self = .voter
    case .standby: self = .standby
    case .spare: self = .spare
    case nil: self = .none
    }
  }
}

extension WireNodeDetails {
  /// Takes a version field apart, and leaves only the release of muster in it. A field that its
  /// parts would not give back stays whole, and the details are empty.
  init(from field: inout String) {
    self.init()
    let version = NodeVersion(field: field)
    duty =
      switch version.duty {
      case .apiServer: .apiServer
      case .kubelet: .kubelet
      case .arbiter: .arbiter
      case nil: .none
      }
    kubernetes = version.kubernetes?.description ?? ""
    if let domain = version.failureDomain { failureDomain = domain }
    if (try? self.field(withRelease: version.release)) == field {
      field = version.release
    } else {
      self = Self()
    }
  }

  func field(withRelease release: String) throws(MalformedData) -> String {
    let known: NodeVersion.Duty?
    switch duty {
    case .apiServer: known = .apiServer
    case .kubelet: known = .kubelet
    case .arbiter: known = .arbiter
    case .none: known = nil
    case .UNRECOGNIZED: throw .invalid("NodeDetails.duty", why: "is unknown")
    }
    var version = NodeVersion(release, duty: known, kubernetes: KubernetesRelease(kubernetes))
    version.failureDomain = hasFailureDomain ? failureDomain : nil
    return version.field
  }
}

extension WireNodeRecord {
  init(_ joined: NodeJoined) {
    self.init(joined.node)
    if joined.hasDetails { details = WireNodeDetails(from: &version) }
  }
}

extension NodePromoted {
  init(_ wire: WireNodePromoted) throws(MalformedData) {
    guard wire.hasEndpoints else { throw .missing("NodePromoted.endpoints") }
    self.init(
      node: try nodeID(wire.node, "NodePromoted.node"), endpoints: try Endpoints(wire.endpoints),
      bundle: wire.bundle.isEmpty ? nil : try digest(wire.bundle, "NodePromoted.bundle"))
  }
}
