import Basics
package import Membership

/// A program or an image whose version muster chooses. The setting `version.NAME` overrides that
/// choice, and `tools/release/check-pins` compares this table with what is published.
package enum Pin: String, CaseIterable, Sendable {
  case kubernetes, containerd, runc
  case plugins = "cni-plugins"
  case coredns, helm, restic, lego, traefik
  case metricsServer = "metrics-server"

  /// The version that muster takes, followed by those that its earlier releases took. A node or the
  /// operator's mirror may have only one of the latter.
  package var versions: [String] {
    switch self {
    case .kubernetes: ["1.36", "1.34.3"]
    case .containerd: ["2.3.9", "2.3.7", "2.3.6", "2.2.7"]
    case .runc: ["1.4.5", "1.4.4", "1.4.3", "1.4.1"]
    case .plugins: ["1.9.1", "1.9.0"]
    case .coredns: ["1.15.0", "1.14.7", "1.14.2"]
    case .helm: ["4.3.3", "4.3.1", "4.2.0"]
    case .restic: ["0.19.1", "0.18.1"]
    case .lego: ["4.35.2"]
    case .traefik: ["3.7.23", "3.7.20"]
    // Version 0.9 needs Kubernetes 1.34, and muster runs older releases, too.
    case .metricsServer: ["0.8.1"]
    }
  }

  /// Where its image is; nil for a program.
  package var repository: String? {
    switch self {
    case .traefik: "docker.io/library/traefik"
    case .metricsServer: "registry.k8s.io/metrics-server/metrics-server"
    default: nil
    }
  }

  /// Whether muster's way of calling it holds for one major version only.
  private var keepsMajorVersion: Bool { self == .lego || self == .traefik }

  /// The key of its setting.
  package var key: String { SettingKey.version + rawValue }

  /// Returns the operator's choice; nil if there is none.
  package func chosen(in setup: KubernetesSetup) -> String? {
    setup[key].map { Self.number($0) ?? $0 }
  }

  /// Returns the image of a version. The name of an image stays as it is.
  package func image(_ version: String) -> String {
    Self.number(version).map { "\(repository ?? rawValue):v\($0)" } ?? version
  }

  /// Returns the image that a cluster's pods run. It has the pinned digest if it comes from its
  /// public registry. A mirror or an archive may have the same image under another digest.
  package func image(in setup: KubernetesSetup, digests: [String: String] = Pin.digests) -> String {
    let name = image(chosen(in: setup) ?? versions[0])
    let ownSources = [SettingKey.registry + name.prefix { $0 != "/" }, SettingKey.image + name]
    guard let digest = digests[name], setup[\.programs]?.source.isEmpty == true,
      ownSources.allSatisfy({ setup[$0] == nil })
    else { return name }
    return "\(name)@sha256:\(digest)"
  }

  /// Returns `1.4.3` for that text or `v1.4.3`; nil for what is no version.
  package static func number(_ text: String) -> String? {
    let bare = text.trimmingPrefix("v")
    let parts = bare.split(separator: ".", omittingEmptySubsequences: false)
    return parts.count == 3 && parts.allSatisfy { UInt16($0)?.description == String($0) }
      ? String(bare) : nil
  }

  /// Returns why a setting `version.NAME` cannot be followed; nil if it can, and for other
  /// settings.
  package static func problem(_ change: Setting) -> String? {
    guard change.key.hasPrefix(SettingKey.version), let value = change.value else { return nil }
    guard let pin = allCases.first(where: { $0.key == change.key }) else {
      return "there is no setting \(quoted(change.key)). For the names: muster version --pins"
    }
    if pin == .kubernetes { return "the release changes by: muster upgrade \(value)" }
    guard let version = number(value) else {
      let isImage = pin.repository != nil && value.contains(":") && ImageName(value) != nil
      return isImage ? nil : "\(pin.key) is like \(pin.versions[0]), not \(quoted(value))"
    }
    let major = pin.versions[0].prefix { $0 != "." }
    guard pin.keepsMajorVersion, !version.hasPrefix(major + ".") else { return nil }
    return "this muster works only with version \(major) of \(pin.rawValue)"
  }
}
