package import Basics
import Glibc
import Membership
import Platform

/// The writing requests at the end of an API server's audit log.
package struct AuditTrail: Sendable {
  private struct Line: Decodable {
    struct User: Decodable { var username: String }
    struct Status: Decodable { var code: Int }
    struct Subject: Decodable {
      var resource: String
      var apiGroup: String?
      var namespace: String?
      var name: String?
      var subresource: String?
    }

    var verb: String
    var requestURI: String
    var user: User
    var impersonatedUser: User?
    var objectRef: Subject
    var responseStatus: Status
    var requestReceivedTimestamp: String
    var stageTimestamp: String

    /// A node's components always act under their usual names. Others choose whom they impersonate.
    var author: String {
      let isNode = user.username.hasPrefix(KubernetesNames.nodePrefix) && impersonatedUser != nil
      return [isNode ? nil : user, impersonatedUser].compactMap(\.self)
        .map { String($0.username.unicodeScalars.prefix(200)) }.joined(separator: " as ")
    }

    /// A deletion with options in its body takes effect whatever its query says.
    var isDryRun: Bool {
      let query = requestURI.utf8.drop { $0 != UInt8(ascii: "?") }.dropFirst()
      return !verb.hasPrefix("delete")
        && query.split(separator: UInt8(ascii: "&")).contains {
          $0.elementsEqual("dryRun=All".utf8)
        }
    }
  }

  private struct Request {
    var user: String
    var verb: String
    var times: ClosedRange<Timestamp>
  }

  /// Only the lines of these are decoded, which costs far more than to look for a field.
  private static let verbs = ["create", "update", "patch", "delete"]
  /// These change no object.
  private static let idleSubresources: Set = ["exec", "attach", "portforward", "proxy", "token"]
  /// The time by which the clocks of agent and API server may be read apart.
  private static let slack = Duration.milliseconds(3)
  private static let chunkSize = 64 << 10
  private static let readLimit = 16 << 20

  /// By the keys that they name. Those of `generateName` and `deletecollection` lack the name.
  private var requests: [ObjectKey: [Request]] = [:]

  /// Reads the requests that were being served in a span of time. There are none without a log.
  package init(file: String, during span: ClosedRange<Timestamp>) throws {
    self.init(try BlockSource(path: file) ?? BlockSource(received: []), during: span)
  }

  init(_ source: BlockSource, during span: ClosedRange<Timestamp>) {
    var start = source.size
    var rest: [UInt8] = []
    while start > 0, source.size - start < Self.readLimit {
      let count = min(start, Self.chunkSize)
      start -= count
      var lines = Self.lines(of: source.read(count, at: start) + rest)[...]
      rest = start > 0 ? Array(lines.popFirst() ?? []) : []
      for line in lines where Self.mayWrite(line, by: span.upperBound) { add(line) }
      let oldest = lines.lazy.compactMap(Self.decode).first
      let end = oldest.flatMap { Timestamp(rfc3339: $0.stageTimestamp) }
      if let end, end < span.lowerBound { break }
    }
  }

  private static func mayWrite(_ line: ArraySlice<UInt8>, by time: Timestamp) -> Bool {
    guard let verb = text(after: #"verb":""#, in: line), verbs.contains(where: verb.hasPrefix)
    else { return false }
    let start = text(after: #"ReceivedTimestamp":""#, in: line)
    return start.flatMap(Timestamp.init(rfc3339:)).map {
      $0 - slack <= time
    } ?? false
  }

  private static func lines(of bytes: [UInt8]) -> [ArraySlice<UInt8>] {
    var lines: [ArraySlice<UInt8>] = []
    var rest = bytes[...]
    while let end = rest.place(of: "\n") {
      lines.append(rest[..<end])
      rest = rest[(end + 1)...]
    }
    return lines + [rest]
  }

  /// Returns what follows the first `start`, up to a quotation mark.
  private static func text(after start: StaticString, in line: ArraySlice<UInt8>) -> String? {
    guard let place = line.place(of: start) else { return nil }
    let rest = line[(place + start.utf8CodeUnitCount)...]
    return rest.place(of: "\"").map { String(decoding: rest[..<$0], as: UTF8.self) }
  }

  /// Returns nil for a line that is incomplete, or about no object.
  private static func decode(_ line: ArraySlice<UInt8>) -> Line? {
    try? JSONText(line).decode(Line.self)
  }

  private mutating func add(_ text: ArraySlice<UInt8>) {
    guard let line = Self.decode(text), (200..<300).contains(line.responseStatus.code),
      !line.isDryRun,
      !Self.idleSubresources.contains(line.objectRef.subresource ?? ""),
      let start = Timestamp(rfc3339: line.requestReceivedTimestamp),
      let end = Timestamp(rfc3339: line.stageTimestamp), start <= end
    else { return }
    let subject = line.objectRef
    let request = Request(
      user: line.author, verb: line.verb,
      times: start - Self.slack...end + Self.slack)
    let group = subject.apiGroup ?? ""
    // The keys of most built-in kinds lack their group.
    var resources = group.contains(".") ? ["\(subject.resource).\(group)"] : []
    if !group.contains(".") || group.hasSuffix(".k8s.io") { resources.append(subject.resource) }
    for resource in resources {
      let namespace = resource == "namespaces" ? "" : subject.namespace ?? ""
      requests[ObjectKey(resource, in: namespace, named: subject.name ?? ""), default: []]
        .append(request)
    }
  }

  /// Returns the users whose requests could have made a change at that time.
  package func users(behind query: AuthorQuery, at time: Timestamp) -> [String] {
    let key = ObjectKey(query.key)
    let parts = key.parts
    let nameless = requests[ObjectKey(parts.resource, in: parts.namespace, named: "")] ?? []
    let fitting = nameless.filter { ($0.verb == "create") == (query.action == .created) }
    let all = (requests[key] ?? []) + fitting
    return Set(all.filter { $0.times.contains(time) }.map(\.user)).sorted()
  }
}

extension ArraySlice<UInt8> {
  /// `firstRange(of:)` is far slower.
  fileprivate func place(of text: StaticString) -> Int? {
    withUnsafeBytes { bytes in
      let length = text.utf8CodeUnitCount
      guard let start = bytes.baseAddress else { return nil }
      var offset = 0
      while offset + length <= bytes.count,
        let found = memchr(
          start + offset, Int32(text.utf8Start[0]), bytes.count - length + 1 - offset)
      {
        offset = start.distance(to: found)
        if memcmp(found, text.utf8Start, length) == 0 { return startIndex + offset }
        offset += 1
      }
      return nil
    }
  }
}
