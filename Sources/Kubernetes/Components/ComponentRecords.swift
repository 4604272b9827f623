import Membership
import NodeKit
import Platform

/// `components/state.json`: what a node remembers about its components.
struct ComponentRecords: Codable, Equatable, Sendable {
  /// Flags of the operator with which a component did not come up.
  struct Rejection: Codable, Equatable, Sendable {
    var flags: ComponentFlags
    var reason: String
    var lastLines: [String]
  }

  /// As in `ComponentNode`: whose the files in `components/cluster` are.
  var scope: String?
  /// The release that the cluster accepted in that scope.
  var release: String?
  /// The directory that the agent's option names.
  var option: String?
  /// The directory of the programs in use, which differs from `option` after an upgrade. The name
  /// is a stored key.
  var folder: String?
  /// The components that run from another directory, in the middle of an upgrade.
  var pinned: [Component: String]?
  /// The cluster's settings for each component; nil if it has none.
  var settings: [Component: [String: String]]?
  /// Whether they are not known yet. No component starts then: it might store Secrets in the clear.
  var awaitsSettings: Bool?
  /// Whether the kubelet has started on a worker; nil unless the role has changed since. It keeps
  /// that configuration while it runs, since a restart makes pods unready.
  var hasKubeletOfWorker: Bool?
  var isStopped = false
  /// Whether its pods and their network were removed with that.
  var hasNoPods: Bool?
  /// How many starts of the agent in a row have neither lasted nor ended in an orderly way.
  var unsteadyStarts: Int?
  /// After an orderly end of the agent: when the components last reached an API server through it,
  /// in nanoseconds of the monotonic clock.
  var endedAt: UInt64?
  /// The machine's search domains in which every name resolves. After a power cut, pods may start
  /// before the name server does.
  var wildcards: [String]?
  /// Nil without dual stack.
  var secondAddress: SecondAddress?
  /// The last flags of the operator with which each component came up.
  var provenFlags: [Component: ComponentFlags] = [:]
  /// Those of containerd's drop-ins, as `RuntimePlaces` reads them; nil until they were first read.
  var dropInPlaces: ComponentFlags?
  var rejections: [Component: Rejection] = [:]

  func settings(of component: Component) -> [String: String] { settings?[component] ?? [:] }

  /// Returns whether the pods of this node have an add-on.
  func has(_ addOn: AddOn) -> Bool { addOn.isOn(in: settings(of: .kubelet)) }

  /// Forgets what belongs to another cluster or role.
  mutating func enter(scope new: String) {
    let isOtherCluster = scope?.split(separator: "/").first != new.split(separator: "/").first
    if hasNoPods == true, isOtherCluster {
      // The operator stopped the Kubernetes of the earlier cluster.
      isStopped = false
      hasNoPods = nil
    }
    guard scope != new else { return }
    let old = exchange(&scope, with: new)
    guard ComponentNode.isSameMember(old, new) else {
      pinned = nil
      return forgetReleaseAndSettings()
    }
    // The pods' network and policies stay as they are until the new role has its settings.
    hasKubeletOfWorker = hasKubeletOfWorker ?? old?.hasSuffix("/worker")
    release = nil
    awaitsSettings = true
  }

  mutating func forgetReleaseAndSettings() {
    release = nil
    settings = nil
    awaitsSettings = true
  }

  /// Uses the directory that the agent's option names, if the operator has changed that option.
  mutating func follow(option new: String) {
    if option != new, folder != new {
      folder = new
      pinned = nil
    }
    option = new
  }

  /// Reads the file. Without one, everything is made and checked again.
  /// - Throws: if it is unreadable or damaged.
  static func load(_ directory: DataDirectory) throws(Failure) -> ComponentRecords {
    let loss = "a stopped Kubernetes starts, and the binaries are those of the agent's options"
    return try directory.record(Self.self, in: path(directory), loss: loss) ?? ComponentRecords()
  }

  func save(_ directory: DataDirectory) throws(Failure) {
    try directory.write(try JSON.encode(self, pretty: true), to: Self.path(directory))
  }

  private static func path(_ directory: DataDirectory) -> String {
    directory.components + "/state.json"
  }
}

extension DataDirectory {
  /// The files of muster's keys with which this node's API server reads Secrets.
  package var secretsKeyFiles: [String] {
    get throws {
      let settings = try ComponentRecords.load(self).settings(of: .apiserver)
      return Setting.list(settings).filter { $0.key.hasPrefix("secrets.") }
        .compactMap { SettingKey.fileDigest(in: $0.value) }.map { "\(settingFiles)/\($0)" }
    }
  }

  /// Whether the cluster has accepted a release for this node.
  package var hasRunKubernetes: Bool {
    get throws { try ComponentRecords.load(self).release != nil }
  }

  /// Whether an operator has stopped Kubernetes on this node.
  package var isKubernetesStopped: Bool {
    get throws { try ComponentRecords.load(self).isStopped }
  }

  /// Whether an operator has stopped its pods, too.
  package var arePodsStopped: Bool {
    get throws { try ComponentRecords.load(self).hasNoPods == true }
  }

  /// The directory from which muster last ran Kubernetes on this node.
  package var programDirectory: String? {
    get throws { try ComponentRecords.load(self).folder }
  }
}
