import Basics
import Membership

/// Says whether the kube-controller-manager may be behind, after rollouts that restart API servers.
///
/// Each restart ends its watches, and it pauses longer each time before it reads the objects again.
/// Meanwhile it keeps its lease, but an evicted pod stays in its Service.
struct ControllerBackoff {
  /// After fewer restarts, its pause is a second or two.
  private static let harmlessRestarts = 3
  /// The longest pause of client-go, and the quiet time after which its pauses are short again.
  private static let longestPause = Duration.seconds(60)
  private static let memory = Duration.seconds(120)

  private var restarts = 0
  /// The index of the API server's turn that is under way.
  private var turn: UInt64?
  private var lastRestart = Instant.zero

  /// Sees the rollout at each change of the log.
  mutating func observe(_ rollout: Rollout?, at now: Instant) {
    let component = rollout?.isMoving == true ? rollout?.position.step?.component : nil
    let current = component == .apiserver ? rollout?.positionIndex : nil
    if turn != nil { lastRestart = now }
    if now - lastRestart > Self.memory || component == .controllers { restarts = 0 }
    if current != nil, current != turn { restarts += 1 }
    turn = current
  }

  func mayBeBehind(at now: Instant) -> Bool {
    restarts > Self.harmlessRestarts && now - lastRestart < Self.longestPause
  }
}
