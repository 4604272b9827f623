// Refuses a join on a machine that is already in that cluster.

import AgentAPI
import Certificates
import Membership
import NIOCore
import NodeFiles
import NodeOptions
import Transport

extension Daemon {
  /// Refuses a join to the cluster that this node is a member of. Most likely it was meant for
  /// another machine, and the usual advice to leave first would cost a member.
  /// - Throws: `APIError` if a control-plane node of this cluster issued the string.
  func requireNotMember(_ connection: JoinString) async throws {
    let members: [(key: Digest, address: String)]
    switch mode {
    case .starting, .departed: return
    case .worker(let worker):
      members = worker.endpoints.servers.compactMap { server in
        Digest(server.key).map { ($0, server.cluster) }
      }
    case .controlPlane(let node):
      members = node.appliedState.directory.members.map { ($0.key, $0.cluster.description) }
      // A node that is alone may join any other cluster. A join to itself is refused later.
      guard members.count > 1 else { return }
    }
    let certificate = try? await PinnedProbe.fetchCertificate(
      HostPort(connection.host.description, Int(connection.port)),
      expectedFingerprint: connection.check, timeout: .seconds(5), group: httpGroup)
    let key = certificate.flatMap { try? NodeIdentity.keyDigest(ofCertificate: $0) }
    // If the node that issued the string does not answer, its address decides.
    guard
      members.contains(where: {
        key.map($0.key.bytes.elementsEqual) ?? ($0.address == connection.address)
      })
    else { return }
    throw APIError(
      "cannot join: \(settings.name) is already a member: wrong machine? Type the command on the "
        + "machine that is to join this cluster. If this machine is a copy of \(settings.name), "
        + "stop its agent, move \(directory.path) aside and start it again: it is a new node then",
      code: "member", .dangerous)
  }
}
