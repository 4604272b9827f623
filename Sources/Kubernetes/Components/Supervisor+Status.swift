// Describes the components to commands and services.

import Basics
package import Membership
package import NodeKit
import Platform

extension Supervisor {
  /// The limits of `flags.reported`: the bytes of a name, and the number of flags.
  private static let reportedNameLimit = 100
  private static let reportedFlagLimit = 200

  /// Whether an operator has stopped the components.
  package var isStopped: Bool { records.isStopped }
  /// Whether the pods and the rules of Services were removed with that.
  package var hasNoPods: Bool { records.hasNoPods == true }

  /// The state of all components.
  package var answer: ComponentsAnswer {
    var answer = ComponentsAnswer(folder: programPath)
    answer.version = programs.main?.release.description ?? records.release
    answer.problem = programs.problem?.text ?? (awaitsSettings ? settingsProblem : nil)
    if let settings = records.settings?[.apiserver] {
      answer.isHardened = SettingTable.rows.hardening.value(in: settings)
      answer.encryptsSecrets =
        settings[SettingKey.secretsKey] != nil || settings[SettingKey.ownEncryption] != nil
    }
    answer.runtime = states[.kubelet]?.plan?.runtime
    answer.components = Component.allCases.filter(runs).compactMap {
      states[$0]?.row(isStopped: records.isStopped)
    }
    let troubles = [
      rules.containerd.trouble(on: self), rules.coreDNS.trouble(on: self),
      rules.kubelet.trouble(on: self), rules.kubeProxy.trouble(on: self),
    ]
    answer.troubles = troubles.compactMap(\.self)
    answer.notes = [
      rules.kubelet.note(on: self), rules.coreDNS.note(on: self),
      rules.kubelet.searchNote(on: self),
    ].compactMap(\.self)
    return answer
  }

  /// Returns the value that a component's flag has.
  package func flag(_ name: String, of component: Component) -> String? {
    let plan = states[component]?.plan
    return plan?.flags[name] ?? (name == "cluster-domain" ? plan?.domain : nil)
  }

  /// Returns the flags with which a component runs, and where each comes from.
  package func flags(of component: Component) throws -> FlagList {
    guard let plan = states[component]?.plan else {
      throw Failure("\(node.name) runs no \(component.rawValue); see: muster kubernetes status")
    }
    return FlagList(
      zip(plan.flags.arguments, plan.flags.all).map {
        FlagList.Row(flag: $0, origin: plan.origin(of: $1.name))
      })
  }

  /// The flags from `args/` that differ from the settings, as `flags.reported` has them; nil if
  /// the cluster has no settings.
  package var ownFlags: [Setting]? {
    guard let settings = records.settings else { return nil }
    var digests: [String: String] = [:]
    for component in Component.all(for: node.role) {
      for flag in records.provenFlags[component]?.all ?? []
      where !SettingKey.ofOneNode.contains(flag.name)
        && flag.name.utf8.count <= Self.reportedNameLimit
      {
        let key = "\(component.rawValue).\(escapedForDisplay(flag.name))"
        var value = flag.value ?? "true"
        // An unreadable file is compared by its path.
        if SettingKey.namesFile(key), let bytes = try? SettingFiles.content(of: value) {
          value = SettingKey.value(ofFile: SettingFiles.digest(of: bytes))
        }
        guard value != settings[component]?[SettingKey.behind(flag.name, of: component)] else {
          continue
        }
        digests[key] = String(Digest(secret: (digests[key] ?? "") + value).description.prefix(8))
      }
    }
    return Array(Setting.list(digests).prefix(Self.reportedFlagLimit))
  }
}
