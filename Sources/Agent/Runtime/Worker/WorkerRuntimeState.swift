import Basics
import Kubernetes
import Membership
import NodeKit

/// All that changes while a worker runs.
struct WorkerRuntimeState {
  /// After this time without an answer, the worker is not ready.
  private static let readinessLimit = Duration.seconds(90)
  /// After this time without an answer, it takes the list of a server that comes looking for it.
  private static let noticeLimit = Duration.seconds(30)

  /// What worker.json is to have.
  private(set) var state: WorkerState
  /// Whether the latest list could not be saved.
  var isUnsaved = false
  /// The servers last written to provider.yaml.
  var written: [Address] = []
  /// The host that the long poll in progress waits for.
  var polledHost: String?

  private let began: Instant
  private var lastContact: Instant?
  /// Whether the last poll has reached a server.
  private var isAnswered = false
  /// The list of a `ServerNotice`, until the next poll takes it.
  private var noticedList: EndpointsAnswer?

  init(_ state: WorkerState, at now: Instant) {
    self.state = state
    began = now
  }

  // MARK: Contact

  mutating func noteAnswer(at now: Instant) {
    isAnswered = true
    lastContact = now
  }

  mutating func noteFailedPoll() { isAnswered = false }

  func timeWithoutContact(at now: Instant) -> Duration { now - (lastContact ?? began) }

  /// Returns why the worker is not ready; nil if it is.
  func unreadiness(at now: Instant) -> String? {
    guard lastContact != nil else { return "no server has answered yet" }
    let seconds = timeWithoutContact(at: now).wholeSeconds
    guard .seconds(seconds) > Self.readinessLimit else { return nil }
    return "no server has answered for \(seconds) s"
  }

  // MARK: Lists

  /// Takes a list in place of the known one.
  /// - Returns: false if it is not newer, or not for this worker.
  mutating func accept(_ list: EndpointsAnswer) -> Bool {
    guard let updated = state.updated(with: list) else { return false }
    state = updated
    return true
  }

  /// Keeps the list of a notice for the next poll, if it is newer and no known server answers.
  /// - Returns: whether it was kept.
  mutating func keepNoticed(_ list: EndpointsAnswer, at now: Instant) -> Bool {
    // The cluster may have been recovered while this worker was off.
    let isNewer = (list.incarnation, list.index) > (state.list.incarnation, state.list.index)
    guard isNewer, !isAnswered, timeWithoutContact(at: now) > Self.noticeLimit else { return false }
    noticedList = list
    return true
  }

  mutating func takeNoticedList() -> EndpointsAnswer? { exchange(&noticedList, with: nil) }
}
