import Basics
import Membership
import Projections

/// Finds out which volumes with an interval of their own need a backup now. The leader asks their
/// node whether they have changed, and only notes it if they have not.
struct FrequentBackups {
  /// A question to a node about one group.
  private struct Question {
    let round: UInt64
    /// The answer tells of a moment after this one.
    let asked: Instant
    let askedTime: Timestamp
    var isUnchanged: Bool?
  }

  /// These backups pause a pod for at most one part in so many of its time.
  private static let pauseShare = 20

  /// By the first volume of each group. A question lasts for as long as its group is due.
  private var questions: [String: Question] = [:]
  /// The earliest time for the next backup, by volumes.
  private var nextStarts: [String: Instant] = [:]
  /// The volumes that are due, and may have changed.
  private(set) var changed: Set<String> = []

  /// - Parameter groups: those that have a volume which is due, and no job.
  mutating func plan(
    _ groups: [(member: Member, names: [String])], _ dueBackups: DueBackups,
    _ pass: inout ControllerPass
  ) {
    let schedule = dueBackups.schedule
    var notes = schedule.notes
    let earlier = exchange(&questions, with: [:])
    changed = []
    for (member, names) in groups {
      let mayStart = names.compactMap { nextStarts[$0] }.allSatisfy { pass.hasPassed($0) }
      guard let round = dueBackups.commonRound(of: names), member.hasVolumeJobs else {
        if mayStart { changed.formUnion(names) }
        continue
      }
      // An answer does not count for ever, even if its note cannot be stored.
      let interval = schedule.interval(of: names[0])
      let last = earlier[names[0]].flatMap {
        $0.round == round && !pass.hasPassed($0.asked + interval) ? $0 : nil
      }
      var question = last ?? Question(round: round, asked: pass.now, askedTime: dueBackups.now)
      if question.isUnchanged == nil {
        let reply = pass.ask(
          "compare \(dueBackups.title(of: names[0])) with its backup",
          VolumeErrand.compare(volumes: names, round: round, on: member.id), since: question.asked)
        question.isUnchanged = reply.map { $0.failure == nil && $0.result == .isUnchanged(true) }
      }
      questions[names[0]] = question
      if question.isUnchanged == false, mayStart { changed.formUnion(names) }
      for name in names where question.isUnchanged == true {
        notes.unchanged[name] = .init(round: round, until: question.askedTime)
      }
    }
    notes.unchanged = notes.unchanged.filter { schedule.asked[$0.key] != nil }
    nextStarts = nextStarts.filter { schedule.asked[$0.key] != nil }
    notes.store(&pass)
  }

  /// Notes when the next backup may begin after a job. The time that the target takes does not
  /// count, and a job that has failed uses up one interval.
  mutating func noteEnd(of job: BackupJob, _ schedule: VolumeSchedule) {
    guard let result = job.result, let started = job.started else { return }
    for name in job.names {
      let interval = result.problem == nil ? .zero : schedule.interval(of: name)
      nextStarts[name] = started + max(interval, result.pause * Self.pauseShare)
    }
  }
}
