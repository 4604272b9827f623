import Basics
import Membership
import NodeKit

/// A machine that asks to join, with its request checked for form.
struct Candidate: Sendable {
  /// What its agent sent; nil for a worker of MicroK8s, which has no agent.
  let request: JoinRequest?
  /// What the log will have about it.
  let record: NodeRecord
  /// The digest of its invitation's secret.
  let secret: Digest
  /// The networks of its machine, as far as they are known.
  let networks: [AddressRange]

  /// Creates a worker of MicroK8s. Of its networks, only its own address is known.
  init(microK8s record: NodeRecord, secret: Digest) {
    request = nil
    self.record = record
    self.secret = secret
    networks = [AddressRange(only: record.endpoints.cluster.host)].compactMap(\.self)
  }

  /// - Parameter key: the key that its connection proved.
  init(_ request: JoinRequest, key: Digest) throws {
    guard let id = NodeID(request.node),
      let role = NodeRole.allCases.first(where: { $0.name == request.role })
    else { throw AdmissionMessages.malformed }
    let endpoints = Endpoints(
      cluster: try Self.address(request.clusterAddress, of: "cluster"),
      datastore: try request.datastoreAddress.map { try Self.address($0, of: "datastore") },
      apiserver: try request.apiserverAddress.map { try Self.address($0, of: "API server") },
      extra: try request.extraAddresses.map { try Self.address($0, of: "further") })
    self.request = request
    networks = (request.networks ?? []).compactMap { AddressRange($0) }
    secret = Digest(secret: request.token)
    record = NodeRecord(
      id: id, name: request.name, role: role, endpoints: endpoints, key: key,
      failureDomain: request.failureDomain, version: request.version)
  }

  private static func address(_ text: String, of kind: String) throws -> Address {
    do throws(Address.Invalid) { return try Address(parsing: text) } catch {
      throw AdmissionMessages.wrongAddress(of: kind, error)
    }
  }

  /// Whether it is a worker that moves here from a cluster whose history this one continues. It
  /// does not serve with its new key yet.
  var isFollowing: Bool { request?.follows != nil }
}
