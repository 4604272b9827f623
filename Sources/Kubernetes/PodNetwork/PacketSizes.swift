/// The MTUs of a node's network.
struct PacketSizes: Equatable, Sendable {
  /// The MTU of new pods.
  let pods: Int
  let tunnel: Int
  /// The MTU of the routes to other nodes, from which running pods learn it; nil if the link
  /// decides.
  let routes: Int?

  /// - Parameters:
  ///   - fitting: the largest packet that fits the link within the tunnel.
  ///   - path: what the probes have found.
  ///   - chosen: what the operator has set.
  init(fitting: Int, path: Int?, chosen: Int?) {
    pods = chosen ?? min(fitting, path ?? fitting)
    tunnel = min(pods, fitting)
    routes = pods < fitting ? pods : nil
  }
}
