import ArgumentParser
import Basics
import Membership
import NodeKit
import Platform
import Rules
import UndoFeature
import VolumesFeature

struct UndoCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "undo", abstract: "Take back the deletion or the last edit of an object.",
    discussion: """
      It shows its plan, and asks. A deleted object comes back with all that went with it, and \
      with the data of its volumes. Nothing that was made since is overwritten. With --at, a \
      namespace gets back all that was deleted from it since. Without --namespace, the object is \
      in default.

      Examples:

        muster undo namespace/shop
        muster undo deployment/web -n shop --at 02:30Z
      """)

  @OptionGroup var agent: LocalAgent
  @Argument(help: ArgumentHelp("The object, like deployment/web.", valueName: "object"))
  var words: [String]
  @OptionGroup var scope: NamespaceOption
  @Option(
    parsing: .unconditional,
    help: ArgumentHelp("Go back to \(ObjectMoment.forms).", valueName: "moment"),
    transform: { try ObjectMoment(typed: $0) })
  var at: ObjectMoment?
  @Flag(name: [.long, .customShort("y")], help: "Do not ask.")
  var yes = false
  @Flag(help: "Only show the plan.")
  var dryRun = false
  @Flag(help: "Bring back deleted objects that a policy, a quota or a webhook refuses.")
  var force = false
  @Option(help: .reason)
  var reason = ""

  /// So that the plan fits into one event.
  private static let sizeLimit = 240 << 10

  func run() async throws { try await undo(skipsLast: false) }

  private func undo(skipsLast: Bool) async throws {
    let (target, plan, admission, isEdit) = try await Terminal.waiting(for: "the plan") {
      try await survey(skipsLast: skipsLast)
    }
    guard isEdit else { return try await bringBack(target, plan, admission) }
    try await revert(target, claims: plan, admission, maySkip: at == nil && !skipsLast)
  }

  private func survey(skipsLast: Bool) async throws -> (
    UndoTarget, UndoPlan, UndoAdmission?, isEdit: Bool
  ) {
    let (typed, name) = try ObjectName.single(words)
    let directory = agent.directory
    return try await NodeArchive.read(directory) { archive in
      guard archive.wholeUntil != nil else {
        throw Failure("nothing was changed: an undo needs the newest changes", .timedOut)
      }
      let reader = archive.reader
      let key = try reader.key(
        of: try typed.resource(in: reader), named: name, in: scope.namespace ?? "default")
      var target = try UndoTarget(
        key, at: try at.map(archive.position), of: reader, option: directory.option,
        skipsLast: skipsLast)
      let isEdit =
        target.present != nil && [nil, .changed].contains(target.change?.action)
        && (at == nil || key.parts.resource != "namespaces")
      var plan = try await UndoSurvey(agent, reader, target).plan(onlyClaims: isEdit)
      while let record = plan.uninstallingRecords.first,
        try target.precedeLastWrite(of: record, in: reader)
      {
        plan = try await UndoSurvey(agent, reader, target).plan(onlyClaims: isEdit)
      }
      let admission = force ? nil : try await UndoAdmission(of: plan, target, reader, in: directory)
      return (target, plan, admission, isEdit)
    }
  }

  /// Shows a plan, and returns whether to carry it out.
  private func confirm(_ target: UndoTarget, _ lines: [String]) throws -> Bool {
    let name = target.key.arguments
    var title = "\(name) goes back to revision \(target.then.revision)."
    if let change = target.change {
      title =
        "\(name) was \(change.action == .changed ? "edited" : "deleted") at \(change.time.rfc3339)"
        + (change.author.map { " by \($0)" } ?? "") + "."
    }
    Terminal.out(([escapedForDisplay(title)] + lines).map { $0 + "\n" }.joined())
    if dryRun || yes { return !dryRun }
    Terminal.note("\nType yes to undo:")
    guard ["yes", "y"].contains(readLine()?.lowercased().filter { !$0.isWhitespace }) else {
      throw Failure("nothing was changed. To undo without the question, add --yes")
    }
    return true
  }

  private func bringBack(_ target: UndoTarget, _ plan: UndoPlan, _ admission: UndoAdmission?)
    async throws
  {
    let leftOut = plan.linesOfLeftOut(target.together, option: agent.directory.option)
    guard !plan.keys.isEmpty else {
      Terminal.out((plan.lines + leftOut).map { $0 + "\n" }.joined())
      guard plan.missing.isEmpty else { throw Failure("nothing can come back", .refused) }
      guard target.change == nil else {
        throw Failure(
          "\(target.key.arguments) came back already, and has not changed since", .refused)
      }
      return Terminal.out("Nothing \(leftOut.isEmpty ? "" : "else ")of that moment is missing.\n")
    }
    let undo = try event(for: target, plan)
    guard try confirm(target, plan.lines + leftOut) else { return }
    try await carryOut(undo, admission)
    let count = plan.keys.count { $0.parts.resource != "ipaddresses" }
    try await awaitVolumes(of: plan)
    let outlook =
      leftOut.isEmpty
      ? "Controllers make their pods anew." : "Their pods may need what stays deleted; see above."
    Terminal.out("\(counted(count, "object")) came back. \(outlook)\n")
    try requireWhole(plan)
  }

  private func event(for target: UndoTarget, _ plan: UndoPlan) throws -> Undo {
    var undo = Undo(
      of: target.key.arguments, incarnation: target.then.incarnation,
      revision: target.then.revision)
    undo.keys = plan.keys.map(\.recorded)
    undo.volumes = plan.volumes
    guard undo.keys.reduce(100 * undo.volumes.count, { $0 + $1.utf8.count + 1 }) < Self.sizeLimit
    else {
      throw Failure(
        "nothing was changed: the names of \(plan.keys.count) objects are too many for one undo. "
          + "Read them with: muster kubectl --at revision:\(target.then.revision)", .refused)
    }
    return undo
  }

  private func carryOut(_ undo: Undo, _ admission: UndoAdmission?) async throws {
    try await Terminal.waiting(for: "the quotas") { try await admission?.chargeQuotas() }
    try await ProgressStream.follow(
      API.undo(UndoRequest(undo, reason: reason)), of: agent.client, timeout: .seconds(600),
      lost: "the agent here ended. An undo that has begun goes on; see: muster events --type undo",
      interrupted: "an undo that has begun goes on; see: muster events --type undo")
  }

  /// Throws unless the claims that came back are bound, and the scheduler places their pods.
  private func awaitVolumes(of plan: UndoPlan) async throws {
    let hasClaims = plan.keys.contains { $0.parts.resource == "persistentvolumeclaims" }
    guard hasClaims, !plan.volumes.isEmpty else { return }
    do {
      try await ProgressStream.follow(
        API.awaitVolumes(plan.volumes.keys.sorted()), of: agent.client, timeout: .seconds(120),
        lost: "the agent here ended", interrupted: "the wait for their pods was interrupted")
    } catch {
      throw Failure(
        "the objects came back, but \(error). See: muster kubectl get pods,pvc -A", .incomplete)
    }
  }

  private func requireWhole(_ plan: UndoPlan) throws {
    if !plan.missing.isEmpty {
      throw Failure(
        "\(shortList(plan.missing.keys.sorted().map(\.description))) did not come back", .incomplete
      )
    }
    guard let key = plan.uninstallingRecords.first, let record = key.helmRecord else { return }
    let words = [record.release, record.revision, "-n", key.parts.namespace]
    throw Failure(
      "Helm had begun to uninstall that release. To go on with it: muster helm"
        + "\(agent.directory.option) rollback "
        + words.map { shellQuotedForDisplay($0) }.joined(separator: " "), .incomplete)
  }

  /// - Parameters:
  ///   - claims: those that the edit has taken away. They come back first.
  ///   - maySkip: whether it goes on to the change before, if this one has edited no field. The
  ///     last write of an undo is such a change.
  private func revert(
    _ target: UndoTarget, claims: UndoPlan, _ admission: UndoAdmission?, maySkip: Bool
  ) async throws {
    let name = target.key.arguments
    let decoder = try ObjectDecoder(agent.directory)
    let past = try await wantedObject(of: target, decoder)
    let kubectl = try await LiveKubectl(agent.directory, programs: decoder.programs)
    let path = EditUndo.path(of: target.key, like: past)
    let present = try await kubectl.json(["get", "--raw", path])
    guard present["metadata"]["uid"] == past["metadata"]["uid"] else {
      throw Failure(
        "\(name) was made anew since, and undo never overwrites that. To get the earlier one, "
          + "delete this one, and repeat the command", .refused)
    }
    let edit = EditUndo(from: present, to: past)
    guard !edit.changes.isEmpty else {
      if maySkip, claims.lines.isEmpty { return try await undo(skipsLast: true) }
      Terminal.out("\(escapedForDisplay(name)) is as it was then.\n")
      if !claims.lines.isEmpty { try await bringBack(target, claims, admission) }
      return
    }
    if let (claim, why) = claims.missing.filter({ !claims.replaced.contains($0.key) }).min(by: {
      $0.key < $1.key
    }) {
      throw Failure(
        "nothing was changed: \(name) would start without the data of \(claim) "
          + "(\(why)). If you want "
          + "that, create a PVC of that name first", .refused)
    }
    let text = String(decoding: try JSONText(encoding: edit.object).bytes, as: UTF8.self)
    _ = try await kubectl.run(["replace", "--raw", path + "?dryRun=All", "-f", "-"], input: text)
    var lines = ["This changes:"] + edit.changes.flatMap(\.lines).map { "  " + $0 }
    let stuck = StuckPods(from: present, to: edit.object)
    var unready: [String] = []
    if let stuck {
      unready = stuck.names(in: try await kubectl.json(["get", "--raw", stuck.path]))
    }
    if !unready.isEmpty {
      lines.append("These pods are not ready, and are replaced: \(unready.joined(separator: ", "))")
    }
    guard try confirm(target, lines + claims.lines) else { return }
    if !claims.keys.isEmpty || !reason.isEmpty {
      try await carryOut(event(for: target, claims), admission)
    }
    try await replace(at: path, with: past, as: edit, kubectl)
    let aftermath = EditAftermath(target.key, at: path, kubectl, option: agent.directory.option)
    try await aftermath.returnFields(toManagersOf: past)
    if let stuck, !unready.isEmpty { try await aftermath.replacePods(unready, of: stuck) }
    try await awaitVolumes(of: claims)
    Terminal.out("\(escapedForDisplay(name)) is as it was at revision \(target.then.revision).\n")
    try requireWhole(claims)
  }

  /// Returns the object as it was, with the edits that muster has made since.
  private func wantedObject(of target: UndoTarget, _ decoder: ObjectDecoder) async throws
    -> JSONValue
  {
    let later = target.beforeMuster.map { [$0, target.present ?? $0] } ?? []
    let objects = try await decoder.decode([target.past] + later)
    guard let past = objects[0] else {
      throw Failure(
        "\(target.key.arguments) cannot go back: \(decoder.whyUnreadable(target.past))", .refused)
    }
    guard !later.isEmpty, let before = objects[1], let after = objects[2] else { return past }
    var wanted = past.merged(with: before.patch(to: after))
    wanted["metadata"]["managedFields"] = past["metadata"]["managedFields"]
    return wanted
  }

  /// A controller may have written the status while the question was open.
  private func replace(
    at path: String, with past: JSONValue, as shown: EditUndo, _ kubectl: LiveKubectl
  ) async throws {
    let edit = EditUndo(from: try await kubectl.json(["get", "--raw", path]), to: past)
    guard edit.changes == shown.changes,
      edit.object["metadata"]["uid"] == past["metadata"]["uid"]
    else {
      throw Failure("nothing was changed: it was edited meanwhile. Repeat the command", .refused)
    }
    let text = String(decoding: try JSONText(encoding: edit.object).bytes, as: UTF8.self)
    _ = try await kubectl.run(["replace", "--raw", path, "-f", "-"], input: text)
  }
}
