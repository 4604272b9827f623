package import Basics
package import Membership
import Projections

// JSON types about the settings, rollouts and users of Kubernetes.

/// What one node has to run with, as a leader has confirmed it.
package struct NodeSettings: Codable, Equatable, Sendable {
  /// The step of a rollout that this node has to take.
  package struct RolloutStep: Codable, Equatable, Sendable {
    /// The indexes of the rollout's first event, and of the one with this step.
    package var rollout: UInt64
    package var index: UInt64
    package var task: RolloutPlan.Purpose
    package var component: Component?
    package var folder: String
    /// The `ProgramSet` that the node fetches in place of that directory.
    package var programs: String?
    /// The release of muster that the node installs.
    package var release: MusterRelease?
  }

  /// The cluster's incarnation and `KubernetesSetup.index`: a later answer has no lower ones.
  package var version: [UInt64] = []
  /// Whether the log has settings at all.
  package var isRecorded: Bool = false
  package var components: [Component: [String: String]] = [:]
  package var turn: RolloutStep?
  /// The cluster's `ProgramSet`.
  package var programs: String?
  /// The settings `version.NAME`, by their names.
  package var versions: [String: String]?

  /// Creates those of a cluster that has none.
  package init() {}

  package init(of member: Member, in cluster: Cluster) {
    let setup = cluster.setup
    version = [cluster.incarnation, setup.index]
    isRecorded = setup.since != nil
    programs = setup.programs?.description
    versions = Pin.allCases.reduce(into: [String: String]()) {
      $0[$1.rawValue] = $1.chosen(in: setup)
    }
    for component in Component.all(for: member.record.role) + Component.companions {
      components[component] = setup.settings(of: component, on: member)
    }
    guard let rollout = setup.rollout, rollout.isMoving, let step = rollout.position.step,
      step.node == member.id
    else { return }
    turn = RolloutStep(
      rollout: rollout.index, index: rollout.positionIndex, task: rollout.plan.task,
      component: step.component, folder: rollout.plan.directory,
      programs: rollout.plan.programs?.description, release: rollout.plan.release)
  }

  package var files: Set<Digest> {
    Set(components.values.flatMap(\.values).compactMap(SettingKey.fileDigest))
  }
}

/// The leader's question about a node's turn. It is repeated until the answer is not `pending`.
package struct StepRequest: Codable, Equatable, Sendable {
  package var index: UInt64
  package var isDrained: Bool

  package init(index: UInt64, isDrained: Bool) {
    self.index = index
    self.isDrained = isDrained
  }
}

/// How far a node is with its turn.
package enum StepOutcome: Codable, Equatable, Sendable {
  case pending
  /// It takes the step once its pods have been moved.
  case needsDrain
  case done
  case failed(reason: String)
}

/// A command about a rollout. Its answer follows the rollout to its end.
package struct RolloutRequest: Codable, Sendable {
  package enum Action: Codable, Sendable {
    /// - Parameter isDryRun: whether it is only checked and described.
    case begin(RolloutPlan, isDryRun: Bool)
    /// Checks a plan, and says nothing if it is possible.
    case check(RolloutPlan)
    /// - Parameters:
    ///   - nodes: as the operator has named them; nil for all.
    ///   - ifRequired: whether it takes only those whose system asks for a reboot.
    case reboot(nodes: [String]?, ifRequired: Bool, isForced: Bool, isDryRun: Bool)
    /// Follows the rollouts that come after the last node has got a release of muster.
    case completeUpgrade(to: String)
    case rotateSecretsKey
    case follow, pause, resume, abort
  }

  package var action: Action
  package var reason: String

  package init(_ action: Action, reason: String = "") {
    self.action = action
    self.reason = reason
  }
}

/// What `muster user add` asks for.
package struct UserRequest: Codable, Sendable {
  package var name: String
  package var role: KubernetesUser.Role
  package var seconds: Int64
  package var reason: String
  /// The only ones in which the role is to hold; nil for all.
  package var namespaces: [String]?

  package init(name: String, role: KubernetesUser.Role, seconds: Int64, reason: String) {
    self.name = name
    self.role = role
    self.seconds = seconds
    self.reason = reason
  }
}

/// The answer to a `UserRequest`.
package struct NewUser: Codable, Sendable {
  package var kubeconfig: String
  package var warnings: [String]

  package init(kubeconfig: String, warnings: [String]) {
    self.kubeconfig = kubeconfig
    self.warnings = warnings
  }
}

/// The administrator whom `muster config` prints.
package struct ConfigUser: Codable, Sendable {
  /// The name for `muster user revoke`.
  package static let name: String = "muster-config"
  /// How long a kubeconfig lasts.
  package static let lifetime: Duration = .seconds(365 * 86_400)

  /// The name for the certificate.
  package var commonName: String
  /// When the certificate has to end, in seconds since 1970.
  package var expires: Int64

  package init(commonName: String, expires: Int64) {
    self.commonName = commonName
    self.expires = expires
  }
}

/// What `muster kubernetes flags -o json` prints.
package struct FlagList: Codable, Sendable {
  package struct Row: Codable, Sendable {
    /// Like `--max-pods=200`.
    package var flag: String
    /// `muster`, `setting KEY` or `args/COMPONENT`.
    package var origin: String

    package init(flag: String, origin: String) {
      self.flag = flag
      self.origin = origin
    }
  }

  package var schemaVersion: Int = 1
  package var flags: [Row]

  package init(_ flags: [Row]) { self.flags = flags }
}
