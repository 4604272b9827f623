/// The MTUs of a node's network.
struct PacketSizes: Equatable, Sendable {
  /// The MTU of new pods.
  let pods: Int
  let tunnel: Int
  /// The MTU of WireGuard's device.
  let encrypted: Int
  /// The MTU of the routes to other nodes, from which running pods learn it; nil if the link
  /// decides.
  let routes: Int?

  /// - Parameters:
  ///   - fitting: the largest packet that fits the link within the tunnel.
  ///   - path: what the probes have found.
  ///   - chosen: what the operator has set.
  ///   - encrypting: the largest packet that fits the link within WireGuard; nil without that.
  init(fitting: Int, path: Int?, chosen: Int?, encrypting: Int? = nil) {
    let plain = chosen ?? min(fitting, path ?? fitting)
    pods = chosen ?? min(plain, encrypting ?? plain)
    // A switch leaves it alone, since the device loses its neighbours when it is set up anew.
    tunnel = min(plain, fitting)
    encrypted = min(tunnel, encrypting ?? tunnel)
    routes = plain < fitting ? encrypted : nil
  }
}
