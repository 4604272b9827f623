// Parsers for the path, the query and the Accept header of requests to the Kubernetes API. Requests
// are untrusted: each parser returns a value or an error, with the position and the reason.

import Basics
import Membership

/// The meaning of a request's path.
package enum KubernetesPath: Equatable {
  case live
  case ready
  case version
  /// OpenAPI schemas, which clients request before they write.
  case schemas
  case root
  case coreVersions
  case groups
  case group(String)
  case resources(group: String)
  case collection(KubernetesKind, namespace: String?)
  case object(KubernetesKind, namespace: String?, name: String)
  case unknown

  package init(path: String) {
    guard let decoded = PercentEncoding.decode(path, plusIsSpace: false) else {
      self = .unknown
      return
    }
    let words = decoded.split(separator: "/").map(String.init)
    switch words.first {
    case nil: self = .root
    case "livez": self = .live
    case "readyz", "healthz": self = .ready
    case "version" where words.count == 1: self = .version
    case "openapi", "swagger-2.0.0.pb-v1": self = .schemas
    case "api": self = Self.parse(group: "", words.dropFirst(), groupDocument: .coreVersions)
    case "apis" where words.count == 1: self = .groups
    case "apis":
      self = Self.parse(group: words[1], words.dropFirst(2), groupDocument: .group(words[1]))
    default: self = .unknown
    }
  }

  /// Parses the part of a path after `/api` or `/apis/GROUP`.
  /// - Parameter groupDocument: the meaning of the path if it ends there.
  private static func parse(
    group: String, _ words: ArraySlice<String>, groupDocument: KubernetesPath
  ) -> KubernetesPath {
    guard let version = words.first else { return groupDocument }
    guard version == "v1" else { return .unknown }
    var rest = Array(words.dropFirst())
    if rest.isEmpty { return .resources(group: group) }
    var namespace: String?
    // A shorter path leads to the namespaces themselves.
    if rest[0] == "namespaces", rest.count >= 3 {
      namespace = rest[1]
      rest.removeFirst(2)
    }
    guard let kind = KubernetesKind(rawValue: rest[0]), kind.group == group, rest.count <= 2,
      kind.isNamespaced || namespace == nil
    else { return .unknown }
    if rest.count == 1 { return .collection(kind, namespace: namespace) }
    guard !kind.isNamespaced || namespace != nil else { return .unknown }
    return .object(kind, namespace: namespace, name: rest[1])
  }
}

/// The format of the answer: the first supported one in the Accept header.
package enum KubernetesFormat: Equatable {
  case plain
  case table(version: String)
  /// Metadata only.
  case partial(version: String)
  /// All resources of discovery in one answer.
  case aggregated(version: String)

  /// Parses an Accept header. Returns nil if no accepted format is supported. Requests for Protobuf
  /// get JSON, which every Kubernetes client can read.
  package init?(accept: String?) {
    guard let accept, !accept.isEmpty else {
      self = .plain
      return
    }
    for clause in accept.split(separator: ",") {
      let parts = clause.split(separator: ";").map { $0.filter { $0 != " " && $0 != "\t" } }
      guard let type = parts.first,
        ["application/json", "application/vnd.kubernetes.protobuf", "application/*", "*/*"]
          .contains(type)
      else { continue }
      var parameters: [String: String] = [:]
      for part in parts.dropFirst() {
        let pair = part.split(separator: "=", maxSplits: 1)
        if pair.count == 2 { parameters[String(pair[0])] = String(pair[1]) }
      }
      if let form = Self(parameters) {
        self = form
        return
      }
    }
    return nil
  }

  private init?(_ parameters: [String: String]) {
    guard let kind = parameters["as"] else {
      self = .plain
      return
    }
    let version = parameters["v"] ?? ""
    switch (kind, parameters["g"] ?? "", version) {
    case ("Table", "meta.k8s.io", "v1"), ("Table", "meta.k8s.io", "v1beta1"):
      self = .table(version: version)
    case ("PartialObjectMetadataList", "meta.k8s.io", "v1"),
      ("PartialObjectMetadata", "meta.k8s.io", "v1"):
      self = .partial(version: version)
    case ("APIGroupDiscoveryList", "apidiscovery.k8s.io", "v2"),
      ("APIGroupDiscoveryList", "apidiscovery.k8s.io", "v2beta1"):
      self = .aggregated(version: version)
    default: return nil
    }
  }
}

/// The options of a list or a watch (meta/v1, ListOptions).
package struct KubernetesOptions: Equatable {
  /// The `resourceVersionMatch`.
  package enum VersionMatch: String {
    case exact = "Exact"
    case notOlderThan = "NotOlderThan"
  }
  package var selection = KubernetesSelection()
  package var isWatch = false
  /// The `resourceVersion`. Nil stands for the latest state, 0 for any state that the server has.
  package var version: UInt64?
  package var match: VersionMatch?
  package var limit: Int?
  package var continueToken: KubernetesContinueToken?
  package var allowsBookmarks = false
  package var sendsInitialEvents = false
  /// The duration of a watch.
  package var timeout: Duration?
  package var include = KubernetesTable.Include.metadata

  init() {}

  /// Parses a query.
  /// - Throws: `KubernetesError` 400 for invalid options, 422 for options that contradict each
  ///   other.
  package init(
    query: String?, kind: KubernetesKind, namespace: String?, name: String? = nil
  ) throws(KubernetesError) {
    selection.namespace = kind.isNamespaced ? namespace : nil
    if let name {
      selection.fields.append(
        FieldRequirement(field: "metadata.name", value: name, isEqual: true))
    }
    var given: Set<String> = []
    for (name, value) in try Self.parameters(query) {
      given.insert(name)
      try parse(name, value, kind)
    }
    try validate(given)
  }

  private static func parameters(
    _ query: String?
  ) throws(KubernetesError) -> [(String, String)] {
    var parameters: [(String, String)] = []
    for part in (query ?? "").split(separator: "&") {
      let pair = part.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
      guard let name = PercentEncoding.decode(pair[0], plusIsSpace: true),
        let value = PercentEncoding.decode(pair.count == 2 ? pair[1] : "", plusIsSpace: true)
      else { throw .badRequest("invalid URL escape in \"\(part)\"") }
      parameters.append((name, value))
    }
    return parameters
  }

  private mutating func parse(
    _ name: String, _ value: String, _ kind: KubernetesKind
  ) throws(KubernetesError) {
    switch name {
    case "watch": isWatch = try Self.bool(name, value)
    case "allowWatchBookmarks": allowsBookmarks = try Self.bool(name, value)
    case "sendInitialEvents": sendsInitialEvents = try Self.bool(name, value)
    case "labelSelector": selection.labels = try LabelRequirement.parse(value)
    case "fieldSelector": selection.fields += try FieldRequirement.parse(value, for: kind)
    case "resourceVersion":
      if !value.isEmpty { version = try Self.number(name, value) }
    case "resourceVersionMatch":
      guard !value.isEmpty else { return }
      guard let match = VersionMatch(rawValue: value) else {
        throw .invalid(
          name,
          "Unsupported value: \"\(value)\": supported values: \"Exact\", \"NotOlderThan\"",
          "FieldValueNotSupported")
      }
      self.match = match
    case "limit":
      let number = try Self.number(name, value)
      if number > 0 { limit = Int(clamping: number) }
    case "continue":
      if !value.isEmpty { continueToken = try KubernetesContinueToken(token: value) }
    case "timeoutSeconds":
      let number = try Self.number(name, value)
      if number > 0 { timeout = .seconds(number) }
    case "includeObject":
      guard let include = KubernetesTable.Include(rawValue: value.isEmpty ? "Metadata" : value)
      else {
        throw .badRequest("unrecognized includeObject value: \"\(value)\"")
      }
      self.include = include
    default: break
    }
  }

  /// The rules of k8s.io/apimachinery, ValidateListOptions.
  private func validate(_ given: Set<String>) throws(KubernetesError) {
    if continueToken != nil, version != nil, version != 0 {
      throw .badRequest("specifying resource version is not allowed when using continue")
    }
    func forbidden(_ reason: String, field: String = "resourceVersionMatch") -> KubernetesError {
      .invalid(field, "Forbidden: \(reason)", "FieldValueForbidden")
    }
    guard isWatch else {
      if given.contains("sendInitialEvents") {
        throw forbidden("sendInitialEvents is forbidden for list", field: "sendInitialEvents")
      }
      guard match != nil else { return }
      if continueToken != nil {
        throw forbidden("resourceVersionMatch is forbidden when using continue")
      }
      if version == nil {
        throw forbidden("resourceVersionMatch is forbidden unless resourceVersion is provided")
      }
      if match == .exact, version == 0 {
        throw forbidden(
          "resourceVersionMatch \"Exact\" is forbidden for resourceVersion \"0\"")
      }
      return
    }
    if given.contains("sendInitialEvents") {
      if match != .notOlderThan {
        throw forbidden(
          "sendInitialEvents requires setting resourceVersionMatch to NotOlderThan")
      }
      if sendsInitialEvents, !allowsBookmarks {
        throw forbidden(
          "sendInitialEvents requires allowWatchBookmarks", field: "allowWatchBookmarks")
      }
    } else if match != nil {
      throw forbidden(
        "resourceVersionMatch is forbidden for watch unless sendInitialEvents is provided")
    }
  }

  private static func bool(_ name: String, _ value: String) throws(KubernetesError) -> Bool {
    switch value {
    case "1", "t", "T", "true", "TRUE", "True": return true
    case "", "0", "f", "F", "false", "FALSE", "False": return false
    default: throw .badRequest("invalid value for \(name): \"\(value)\" is not true or false")
    }
  }

  private static func number(_ name: String, _ value: String) throws(KubernetesError) -> UInt64 {
    guard let number = UInt64(value), number <= Int64.max, !value.hasPrefix("+") else {
      throw .badRequest("invalid value for \(name): \"\(value)\" is not a whole number")
    }
    return number
  }
}

/// The `continue` token of a list: the resource version of its first page, and the last name that
/// was sent.
package struct KubernetesContinueToken: Equatable {
  package var version: UInt64
  package var after: String

  package init(version: UInt64, after: String) {
    self.version = version
    self.after = after
  }

  /// Parses a token that a client sends back.
  /// - Throws: `KubernetesError` 400 if this API cannot have made it.
  init(token: String) throws(KubernetesError) {
    let parts = token.split(separator: "_", maxSplits: 1)
    guard parts.count == 2, let version = UInt64(parts[0]), let name = bytes(hex: parts[1]) else {
      throw .badRequest("continue key is not valid: \"\(token)\"")
    }
    self.init(version: version, after: String(decoding: name, as: UTF8.self))
  }

  package var token: String { "\(version)_\(hex(after.utf8))" }
}

enum PercentEncoding {
  /// Decodes a text. Returns nil if a `%` is not followed by two hex digits, or if the bytes are
  /// not UTF-8.
  static func decode(_ text: some StringProtocol, plusIsSpace: Bool) -> String? {
    var decoded: [UInt8] = []
    var rest = Array(text.utf8)[...]
    while let byte = rest.popFirst() {
      switch byte {
      case UInt8(ascii: "%"):
        let digits = String(decoding: rest.prefix(2), as: UTF8.self)
        guard let value = bytes(hex: digits), value.count == 1 else { return nil }
        decoded.append(value[0])
        rest = rest.dropFirst(2)
      case UInt8(ascii: "+") where plusIsSpace: decoded.append(32)
      default: decoded.append(byte)
      }
    }
    return String(validating: decoded, as: UTF8.self)
  }
}
