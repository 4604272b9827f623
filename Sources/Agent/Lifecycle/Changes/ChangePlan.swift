// The steps of each change. Their order is a format: a change that an earlier release began must
// end well in this one.
//
// Nothing is rolled back. If power fails, the next start does two things before a role runs:
//   1. `Daemon.run` has `InitialNodeFiles.settle` move a complete `identity.new` or `log.new` into
//   place. 2. `Daemon.start` runs the plan of `NodeChange.interrupted` again: a `join.json` with an
//   answer
//      or a `leave.json` with `departed`, which are the points of no return. Without these, the old
//      role starts, and `IntentSettler` asks the cluster what became of the request.
// Other changes have no such file. Before their commit they have not happened: peers repeat their
// notice, or the operator the command.

import Kubernetes
import Logging
import Membership
import NodeKit
import Platform

/// What a change does, in order.
struct ChangePlan {
  /// Ends the sentence "cannot ...".
  var purpose: String
  /// Steps that change nothing that counts. If one fails, `undo` runs, and the node goes on.
  var preparation: [ChangeStep] = []
  var undo: [ChangeStep] = []
  /// Steps with no way back. If one fails, the process ends, and its next start goes on as above.
  var steps: [ChangeStep] = []
  /// Whether an intent records the change. Then the agent stays, and `IntentSettler` tries again.
  var hasIntent = false
}

extension NodeChange {
  /// Returns the steps of the change for a node with that node.json.
  func plan(for file: NodeFile, _ settings: AgentSettings) -> ChangePlan {
    let directory = settings.dataDirectory
    let stop: [ChangeStep] = [.role(.saveWaitingHooks), .role(.stopNode(keepsKubernetes: false))]
    // The next start ends the components that the new role lacks.
    let pause: [ChangeStep] = [.role(.saveWaitingHooks), .role(.stopNode(keepsKubernetes: true))]
    let start: [ChangeStep] = [.role(.startNode), .role(.announce)]
    switch self {
    case .firstStart:
      return ChangePlan(
        purpose: "form a cluster",
        preparation: [.formCluster(identity: directory.identity), .commit], steps: [.settle])
    case .restore(_, let fill):
      let clear: [ChangeStep] = [.removeNewLog, .removeIdentity(directory.newIdentity)]
      return ChangePlan(
        purpose: "begin a cluster", preparation: clear + [.fill(fill), .commitIdentity],
        undo: clear, steps: [.settle])
    case .join(let intent, let answer): return Self.join(intent, answer, file, directory)
    case .leave(let intent, _, let farewell): return Self.leave(intent, farewell, file, settings)
    case .removal(_, let farewell):
      return ChangePlan(
        purpose: "stop as a member",
        steps: stop + [
          .optional(.role(.storeHookTrigger(farewell))), .optional(.commit), .role(.startNode),
        ])
    case .promotion(let answer):
      return ChangePlan(
        purpose: "go on as a server",
        preparation: [
          .storeMembership(answer), .createEmptyLog(unlessLog: false), .storeBundle(answer),
        ],
        steps: pause + [.recordForHooks(.role(since: answer.index)), .commit, .settle] + start)
    case .demotion(let list, let index):
      // A worker must not keep files that only the control plane gets.
      return ChangePlan(
        purpose: "go on as a worker",
        steps: pause + [
          .removeTree(directory.received), .storeWorkerState { try WorkerState(list).encoded() },
          .recordForHooks(.demotion(list, since: index)), .commit, .settle, .role(.startNode),
        ])
    case .arbiter:
      let serves = file.role == .controlPlane && file.departed == nil
      return ChangePlan(
        purpose: "go on in the new role", preparation: [.commit],
        steps: serves ? [.role(.restartKubernetes), .role(.announce)] : [])
    case .programs(let path):
      return ChangePlan(
        purpose: "start Kubernetes", preparation: [.usePrograms(path)],
        steps: file.role == .worker ? stop + start : [.role(.restartKubernetes), .role(.announce)])
    case .promise: return ChangePlan(purpose: "agree to a recovery", preparation: [.commit])
    case .address: return ChangePlan(purpose: "save the address", preparation: [.optional(.commit)])
    case .recovery(let log): return Self.recovery(log, file, directory)
    case .following(let mark, let answer): return Self.following(mark, answer, file, directory)
    case .newCA(let ca, let stage):
      return ChangePlan(
        purpose: "serve with the new Kubernetes CA",
        preparation: [.replaceCA(ca, archivesRetired: stage == .finished)],
        steps: (stage == .finished ? [.role(.outdateBackups)] : []) + [
          .log("the Kubernetes CA changes", ["stage": "\(stage.name)"]), .role(.restartServers),
        ])
    }
  }

  private static func join(
    _ intent: JoinIntent, _ answer: JoinAnswer, _ file: NodeFile, _ directory: DataDirectory
  ) -> ChangePlan {
    // A worker that moves to a successor has a new key, which its cluster port must show.
    let hasNewKey = intent.node != nil
    // Otherwise this is a repetition, after the commit.
    let isInOldCluster = file.cluster != answer.cluster
    var steps: [ChangeStep] = hasNewKey ? [.role(.closeClusterPort)] : []
    if isInOldCluster { steps += [.role(.saveWaitingHooks)] }
    steps += [.role(.stopNode(keepsKubernetes: false))]
    if isInOldCluster {
      // This node has promised nothing in the datastore of its new cluster.
      steps += [
        .archiveOwnCluster(file.cluster, newCA: answer.kubernetesCA), .removeCA,
        .remove(directory.datastoreMark), .remove(directory.datastoreDoubt),
      ]
    }
    if isInOldCluster, !hasNewKey { steps += [.role(.removePods)] }
    if let path = intent.programs { steps += [.usePrograms(path)] }
    steps += [.storeMembership(answer)]
    steps += [
      intent.worker
        ? .storeWorkerState { try JSON.encode(answer.endpoints) } : .createEmptyLog(unlessLog: true)
    ]
    if hasNewKey {
      steps += [.recordForHooks(.successor(answer)), isInOldCluster ? .commitIdentity : .commit]
    } else {
      steps += [.storeBundle(answer), .recordForHooks(.join(answer)), .commit]
    }
    steps += [.settle, .role(.startNode)] + (hasNewKey ? [.role(.openClusterPort)] : [])
    return ChangePlan(
      purpose: "join", steps: steps + [.remove(directory.joinIntent)], hasIntent: true)
  }

  /// `LeaveOperation` has written `leave.json` with `departed` before this begins.
  private static func leave(
    _ intent: LeaveIntent, _ farewell: HookTrigger?, _ file: NodeFile, _ settings: AgentSettings
  ) -> ChangePlan {
    let directory = settings.dataDirectory
    // Otherwise this is a repetition, after `commitIdentity`.
    let isInOldCluster = file.cluster == intent.cluster
    var steps: [ChangeStep] = isInOldCluster ? [.role(.saveWaitingHooks)] : []
    steps += [.role(.stopNode(keepsKubernetes: false)), .role(.closeClusterPort)]
    if isInOldCluster {
      if let farewell { steps += [.role(.storeHookTrigger(farewell))] }
      steps += [.role(.removePods)]
      // The archive gets the objects. Clients that know them must not find an empty datastore. An
      // API server that muster runs has been stopped, and begins anew.
      if settings.kubernetes == nil { steps += [.noteRevision] }
      steps += [
        .archiveLog(
          of: intent.cluster, before: intent.change ?? .leave,
          keepsCA: intent.keepsCA == true),
        .remove(directory.workerState), .remove(directory.joinIntent),
        .remove(directory.kubeconfig), .remove(directory.provider),
        .removeCA, .removeTree(directory.received),
      ]
      // A node that keeps the CA keeps the keys too: the server that has their copy may be lost.
      if intent.dropsBackupKeys == true, intent.keepsCA != true { steps += [.removeBackupKeys] }
      steps += [
        .removeIdentity(directory.newIdentity), .formCluster(identity: directory.newIdentity),
        .commitIdentity, .removeIdentity(directory.identity),
      ]
    }
    steps += [
      .settle, .role(.startNode), .role(.openClusterPort), .remove(directory.leaveIntent),
      .role(.announce),
    ]
    return ChangePlan(purpose: "leave", steps: steps, hasIntent: true)
  }

  /// The log makes this change: after `archiveLog`, a start does `useNewLog`.
  private static func recovery(_ log: RecoveredLog, _ file: NodeFile, _ directory: DataDirectory)
    -> ChangePlan
  {
    ChangePlan(
      purpose: "go on after a recovery",
      preparation: [.role(.stopNode(keepsKubernetes: true)), .createRecoveredLog(log)],
      undo: [.removeNewLog, .role(.startNode)],
      steps: [
        // The new datastore has no log yet, which would count as damage.
        .remove(directory.datastoreMark), .archiveLog(of: file.cluster, before: .recovery),
        .useNewLog,
        // This node's datastore is the only one now, whatever it may have forgotten.
        .remove(directory.datastoreDoubt), .optional(.commit),
        .log("\(log.envelope.actor) recovered the cluster", ["index": "\(log.index)"]),
        .role(.startNode), .role(.announce),
      ])
  }

  /// A survivor fetches log and datastore again even if its own are a prefix: one path serves all
  /// cases. node.json comes after the log, so that the old log never runs in the new incarnation.
  private static func following(
    _ mark: RecoveryMark, _ answer: JoinAnswer, _ file: NodeFile, _ directory: DataDirectory
  ) -> ChangePlan {
    ChangePlan(
      purpose: "follow the recovered cluster",
      preparation: [.createLogLacking(through: mark.index), .requireRoomToArchive],
      steps: [
        .log(
          "the cluster was recovered: this node archives its log, and fetches everything again",
          ["index": "\(mark.index)"]),
        .role(.saveWaitingHooks), .role(.stopNode(keepsKubernetes: true)),
        .storeMembership(answer, withCA: false),
        .archiveLog(of: file.cluster, before: .recovery), .useNewLog,
        .remove(directory.datastoreMark), .remove(directory.datastoreDoubt),
        .recordForHooks(.role(since: mark.index)), .commit, .role(.startNode), .role(.announce),
      ])
  }
}
