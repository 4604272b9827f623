import Basics
import Membership
import Projections

/// Names the annotations of claims that cannot take effect, so that nobody relies on them.
struct AnnotationCheck {
  /// The most alerts, so that one namespace does not fill a report.
  private static let limit = 5

  func plan(_ pass: inout ControllerPass) {
    guard pass.cluster.setup.hasHadAddOns, let claims = pass.list(PersistentVolumeClaim.all) else {
      return
    }
    let annotations = [DurationAnnotation.backupEvery, .restoreAfter]
    let annotated = claims.filter { claim in annotations.contains { $0.isSet(on: claim) } }
    guard !annotated.isEmpty, let volumes = pass.list(PersistentVolume.all) else { return }
    // Every server needs these at a machine's death.
    _ = pass.listIfKnown(Node.all)
    _ = pass.listIfKnown(BackupNotes.query)
    for namespace in RestoreFacts.namespaces(of: claims) {
      _ = pass.listIfKnown(ObjectQuery<Pod>(namespace: namespace))
      _ = pass.listIfKnown(ObjectQuery<StatefulSet>(namespace: namespace))
    }

    var problems = annotated.flatMap { claim in
      annotations.filter { $0.isSet(on: claim) }.compactMap {
        problem(with: $0, of: claim, volumes[claim.spec.volumeName ?? ""], pass)
      }
    }
    let restores = pass.situation.objects.automaticRestores(
      in: pass.cluster, at: pass.situation.wallTime)
    for restore in restores where restore.outage == nil {
      guard let obstacle = restore.obstacle, let fix = obstacle.fix else { continue }
      let text = "muster would not restore \(restore.claims[0]) by itself, since \(obstacle.reason)"
      problems.append(alert(about: restore.claims[0], text, fix: fix))
    }
    if problems.count > Self.limit {
      problems[Self.limit - 1].text += " (and \(problems.count - Self.limit) more like it)"
    }
    pass.alerts += problems.prefix(Self.limit)
  }

  private func problem(
    with annotation: DurationAnnotation, of claim: PersistentVolumeClaim,
    _ volume: PersistentVolume?, _ pass: ControllerPass
  ) -> Alert? {
    let subject = "the annotation \(annotation.key) of \(claim.fullName)"
    func noEffect(_ reason: String, fix: String) -> Alert {
      alert(about: claim.fullName, "\(subject) has no effect, since \(reason)", fix: fix)
    }
    func kubectl(_ change: String) -> String { "\(pass.kubectl) \(claim.annotating(change))" }

    if annotation.value(in: claim) == nil {
      let value = escapedForDisplay(claim.metadata.annotations[annotation.key] ?? "", upTo: 40)
      let least = annotation.allowed.lowerBound.wholeSeconds
      return noEffect(
        "\(quoted(value)) is no duration of \(least)s to 30d",
        fix: kubectl("\(annotation.key)=\(annotation.example)"))
    }
    if volume?.metadata.isManaged == false {
      return noEffect("muster did not make its volume", fix: kubectl("\(annotation.key)-"))
    }
    if pass.cluster.setup[\.backupTarget] == nil {
      return noEffect("the cluster has no target for backups", fix: "muster set backup.to=TARGET")
    }
    guard claim.isOptedOut else { return nil }
    return noEffect(
      "the PVC turns its backups off", fix: kubectl("\(PersistentVolumeClaim.backupAnnotation)-"))
  }

  private func alert(about claim: String, _ text: String, fix: String) -> Alert {
    Alert("claim-annotation", of: claim, text: text, fix: fix)
  }
}
