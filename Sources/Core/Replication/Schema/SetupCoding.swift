// Encodes the events about the settings, rollouts and users of Kubernetes, and their state.

import Basics
import Membership
import SwiftProtobuf

extension WireEnvelope.OneOf_Event {
  init(_ event: SetupEvent) {
    switch event {
    case .settingsRecorded(let settings):
      self = .settingsRecorded(.with { $0.settings = settings.map(WireSetting.init) })
    case .rolloutBegun(let plan):
      self = .rolloutBegun(
        .with {
          $0.task = plan.task.rawValue
          $0.components = plan.components.map(\.rawValue)
          $0.changes = plan.changes.map(WireSetting.init)
          $0.folder = plan.directory
          $0.forced = plan.isForced
          $0.machines = (plan.machines ?? []).map(WireRolloutBegun.Machine.init)
          $0.release = plan.release?.version ?? ""
          $0.packages = plan.release?.packages.map(\.description) ?? []
        })
    case .rolloutAdvanced(let position):
      self = .rolloutAdvanced(
        .with {
          $0.after = position.after
          $0.stage = position.stage.rawValue
          $0.node = position.step?.node.rawValue ?? 0
          $0.joinIndex = position.step?.joinIndex ?? 0
          $0.component = position.step?.component?.rawValue ?? ""
          $0.problem = position.problem
        })
    case .flagsReported(let node, let flags):
      self = .flagsReported(
        .with {
          $0.node = node.rawValue
          $0.flags = flags.map(WireSetting.init)
        })
    case .userAdded(let user):
      self = .userAdded(
        .with {
          $0.id = user.id
          $0.name = user.name
          $0.role = user.role.rawValue
          $0.namespaces = user.namespaces
          $0.expires = user.expires.milliseconds
        })
    case .userRevoked(let name): self = .userRevoked(.with { $0.name = name })
    case .rangeAssigned(let range):
      self = .rangeAssigned(
        .with {
          $0.node = range.node.rawValue
          if let number = range.number { $0.number = UInt32(clamping: number) }
          $0.address = range.address
          if let encryption = range.encryption {
            $0.encryption.stage = encryption.stage.rawValue
            $0.encryption.key = encryption.key
          }
        })
    case .failover(let event): self.init(event)
    case .volume(let event): self.init(event)
    case .archive(let event): self.init(event)
    case .notified(let record):
      self = .incidentNotified(
        .with {
          $0.channel = record.channel.rawValue
          $0.through = record.through
          $0.open = record.open
        })
    }
  }
}

extension WireSetting {
  init(_ setting: Setting) {
    self.init()
    key = setting.key
    if let text = setting.value { value = text }
  }
}

extension [Setting] {
  init(_ wire: [WireSetting]) { self = wire.map { Setting($0.key, $0.hasValue ? $0.value : nil) } }
}

func named<Value: RawRepresentable<String>>(_ name: String, _ field: String)
  throws(MalformedData) -> Value
{
  guard let value = Value(rawValue: name) else { throw .invalid(field, why: "is unknown") }
  return value
}

extension RolloutPlan {
  init(_ wire: WireRolloutBegun) throws(MalformedData) {
    self.init(try named(wire.task, "RolloutBegun.task"))
    components = try wire.components.map { name throws(MalformedData) in
      try named(name, "RolloutBegun.components")
    }
    changes = [Setting](wire.changes)
    directory = wire.folder
    isForced = wire.forced
    if !wire.machines.isEmpty {
      machines = wire.machines.map { Machine(id: $0.node, name: $0.name) }
    }
    guard !wire.release.isEmpty else { return }
    let packages = wire.packages.compactMap { MusterPackage($0) }
    guard packages.count == wire.packages.count else {
      throw .invalid("RolloutBegun.packages", why: "describes no package")
    }
    release = MusterRelease(version: wire.release, packages: packages)
  }
}

extension WireRolloutBegun.Machine {
  init(_ machine: RolloutPlan.Machine) {
    self.init()
    node = machine.id
    name = machine.name
  }
}

extension RolloutPosition {
  init(_ wire: WireRolloutAdvanced) throws(MalformedData) {
    let component: Component? =
      wire.component.isEmpty
      ? nil : try named(wire.component, "RolloutAdvanced.component") as Component
    let step = RolloutStep(node: NodeID(wire.node), joinIndex: wire.joinIndex, component: component)
    self.init(
      after: wire.after, stage: try named(wire.stage, "RolloutAdvanced.stage"),
      step: wire.node == 0 ? nil : step, problem: wire.problem)
  }
}

extension KubernetesUser {
  init(_ wire: WireUserAdded) throws(MalformedData) {
    self.init(
      id: wire.id, name: wire.name, role: try named(wire.role, "UserAdded.role"),
      expires: Timestamp(milliseconds: wire.expires))
    namespaces = wire.namespaces
  }
}

extension NodeRange {
  init(_ wire: WireRangeAssigned) throws(MalformedData) {
    self.init(
      node: NodeID(wire.node), number: wire.hasNumber ? Int(wire.number) : nil,
      address: wire.address)
    guard wire.hasEncryption else { return }
    guard let stage = NodeEncryption.Stage(rawValue: wire.encryption.stage) else {
      throw .invalid("NodeEncryption.stage", why: "is not known")
    }
    encryption = NodeEncryption(stage, key: wire.encryption.key)
  }
}

extension DeliveryRecord {
  init(_ wire: WireIncidentNotified) throws(MalformedData) {
    self.init(
      try named(wire.channel, "IncidentNotified.channel"), through: wire.through, open: wire.open)
  }
}

// MARK: As a command

extension WireEnvelope {
  /// Creates an envelope with nothing but the event.
  init(bare event: SetupEvent) {
    self.init()
    self.event = OneOf_Event(event)
  }
}

extension SetupEvent {
  init(bare wire: WireEnvelope) throws(MalformedData) {
    guard let content = wire.event, case .setup(let event) = try Event(content) else {
      throw .missing("Command.set_up")
    }
    self = event
  }

  func checkLimits() throws(MalformedData) {
    var settings: [Setting] = []
    var texts: [String] = []
    switch self {
    case .settingsRecorded(let list), .flagsReported(_, let list): settings = list
    case .rolloutBegun(let plan):
      settings = plan.changes
      texts = [plan.directory, plan.release?.version ?? ""] + plan.components.map(\.rawValue)
      texts += plan.machines?.map(\.name) ?? []
    case .rolloutAdvanced(let position): texts = [position.problem]
    case .userAdded(let user): texts = [user.name] + user.namespaces
    case .userRevoked(let name): texts = [name]
    case .rangeAssigned(let range): texts = [range.address, range.key ?? ""]
    case .volume(let event): try event.checkLimits()
    case .archive(let event): try event.checkLimits()
    case .notified(let record): texts = record.open.map(String.init)
    case .failover: break
    }
    guard zip(settings, settings.dropFirst()).allSatisfy({ $0.key < $1.key }) else {
      throw .invalid("Setting.key", why: "is not sorted, or occurs twice")
    }
    texts += settings.flatMap { [$0.key, $0.value ?? ""] }
    try checkText(texts.joined(separator: " "), upTo: 32 << 10, "Command.set_up")
  }
}

// MARK: In a checkpoint

extension PackedWriter {
  /// Writes the state as the fewest events that lead to it, each with its index.
  mutating func put(_ setup: KubernetesSetup) {
    var events: [(index: UInt64, event: SetupEvent)] = []
    for (key, dated) in setup.settings.sorted(by: { $0.key < $1.key }) {
      events.append((dated.index, .settingsRecorded([Setting(key, dated.value)])))
    }
    if let rollout = setup.rollout {
      events.append((rollout.index, .rolloutBegun(rollout.plan)))
      events.append((rollout.positionIndex, .rolloutAdvanced(rollout.position)))
    }
    for (node, flags) in setup.ownFlags.sorted(by: { $0.key < $1.key }) {
      events.append((flags.index, .flagsReported(node, flags.value)))
    }
    for (_, user) in setup.users.sorted(by: { $0.key < $1.key }) {
      events.append((user.index, .userAdded(user.value)))
    }
    for (_, range) in setup.nodeRanges.sorted(by: { $0.key < $1.key }) {
      events.append((range.index, .rangeAssigned(range.value)))
    }
    events += setup.failover.events.map { ($0.index, .failover($0.event)) }
    events += setup.volumes.events.map { ($0.index, .volume($0.event)) }
    events += setup.archive.events.map { ($0.index, .archive($0.event)) }
    for record in DeliveryRecord.Channel.allCases.compactMap({ setup.deliveries[$0] }) {
      events.append((record.index, .notified(record.value)))
    }
    put(setup.since) { $0.put($1) }
    put(setup.ancestors) { out, ancestor in
      out.put(ancestor.id.rawValue)
      out.put(ancestor.lastIndex)
      out.put(ancestor.succeeded)
      out.put(ancestor.goesOn)
    }
    put(events) { out, dated in
      let bytes = serialized(WireEnvelope(bare: dated.event))
      out.put(dated.index)
      out.put(bytes.count)
      out.put(raw: bytes[...])
    }
  }
}

extension PackedReader {
  mutating func setup() throws(MalformedData) -> KubernetesSetup {
    var setup = KubernetesSetup()
    setup.since = try flag() ? try number() : nil
    for _ in 0..<(try count()) {
      setup.ancestors.append(
        Ancestor(ClusterID(try number()), upTo: try number(), at: try time(), goesOn: try flag()))
    }
    for _ in 0..<(try count()) {
      let index = try number()
      let size = try count()
      switch try SetupEvent(bare: try WireEnvelope(parsing: Array(try raw(size)))) {
      case .settingsRecorded(let list):
        for one in list { setup.settings[one.key] = one.value.map { .init($0, at: index) } }
      case .rolloutBegun(let plan): setup.rollout = Rollout(plan, at: index)
      case .rolloutAdvanced(let position):
        setup.rollout?.position = position
        setup.rollout?.positionIndex = index
      case .flagsReported(let node, let flags): setup.ownFlags[node] = .init(flags, at: index)
      case .userAdded(let user): setup.users[user.name] = .init(user, at: index)
      case .rangeAssigned(let range): setup.nodeRanges[range.number ?? 0] = .init(range, at: index)
      case .failover(let event): setup.failover.apply(event, at: index)
      case .volume(let event): setup.volumes.apply(event, at: index)
      case .archive(let event): setup.archive.apply(event, at: index)
      case .notified(let record): setup.deliveries[record.channel] = .init(record, at: index)
      case .userRevoked: throw invalid("has a revocation")
      }
    }
    return setup
  }
}
