import AgentAPI
import Logging
import Membership
import NodeFiles
import NodeRuntime
import Platform

/// Keeps the other control-plane nodes in a file beside the log. Without it, a node whose log is
/// damaged before they joined would take itself for the only one.
struct PeerRecorder: NodeService {
  let ownID: NodeID
  let log: any ClusterLog
  let directory: DataDirectory
  let clock: any ServiceClock
  let logger: Logger

  private static let pause = Duration.seconds(1)

  func run() async {
    // A log that is being fetched again has only the members of the past.
    while await !log.confirm(within: .seconds(5)) {
      guard await clock.sleep(Self.pause) else { return }
    }
    var recorded: [MemberAddress]?
    var lastError = ""
    repeat {
      let version = log.applied.version
      let members = log.memberDirectory
      let peers = members.controlPlane.filter { $0.id != ownID }.compactMap(MemberAddress.init)
      do {
        if peers != recorded, members.contains(ownID) { try record(peers) }
        recorded = peers
        await log.applied.wait(above: version)
      } catch {
        if "\(error)" != lastError { logger.warning("the other nodes are not noted: \(error)") }
        lastError = "\(error)"
      }
    } while await clock.sleep(Self.pause)
  }

  private func record(_ peers: [MemberAddress]) throws {
    var letter = try IntroductionLetter.load(directory)
    guard letter.members != peers else { return }
    letter.members = peers
    try letter.save(directory)
  }
}
