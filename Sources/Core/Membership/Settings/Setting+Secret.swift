import Basics

extension Setting {
  /// The groups of Traefik's flags that take no credentials, except in `credentialParts`.
  private static let plainGroups = [
    "accesslog.", "api.", "core.", "entrypoints.", "global.", "log.", "metrics.prometheus.",
    "providers.kubernetes", "providers.providersthrottleduration", "serverstransport.",
  ]
  private static let credentialParts = [".otlp.", ".token"]
  /// Kubernetes takes its credentials from files. Its flags that end so are the exceptions.
  private static let credentialEndings = ["-header", "-password", "-secret", "-token"]

  /// Whether the value is free text that may be a password. Unknown flags of Traefik count.
  package var mayBeSecret: Bool {
    guard let value, value != Envelope.redactedText, TypedValue.truth(value) == nil,
      SettingKey.fileDigest(in: value) == nil
    else { return false }
    let isURLWithLogin = value.contains("://") && value.contains { "@?".contains($0) }
    if SettingKey.flag(key) != nil {
      return isURLWithLogin || Self.credentialEndings.contains(where: key.hasSuffix)
    }
    guard key.hasPrefix(SettingKey.traefik) else { return false }
    let name = key.dropFirst(SettingKey.traefik.count).lowercased()
    return isURLWithLogin || Self.credentialParts.contains { name.contains($0) }
      || !Self.plainGroups.contains(where: name.hasPrefix)
  }
}
