import Platform
import Rules

/// Has this node look after its addresses of Services, so that they outlast the control plane.
struct ServiceAddressHolder: NodeService {
  let look: @Sendable () async -> Void
  let clock: any ServiceClock

  func run() async {
    repeat { await look() } while await clock.tick(every: ServiceAddressHold.interval)
  }
}
