import Platform
import PodNetwork

/// Where the keeper of the pods' network and its probe meet.
final class NetworkDesk: Sendable {
  /// What the probe asks of the keeper.
  struct Orders {
    /// Whether to compare everything with the kernel now.
    var repair = false
    var mtu: Int?
  }

  /// Nil while the probes have no places.
  let network = Shared<ProbedNetwork?>(nil)
  let orders = Shared(Orders())
}
