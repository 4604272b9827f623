// Reads the requests and frames that CanonicalWriter.swift writes. What fails a check is left to
// the general decoder, which says why.

import Membership
import Raft

extension Request {
  /// Reads an invitation; nil for anything else.
  init?(canonical bytes: [UInt8]) {
    var input = CanonicalReader(bytes)
    guard let request = input.request(), input.isDone else { return nil }
    self = request
  }
}

extension Frame {
  /// Reads a frequent kind of frame; nil for anything else.
  init?(canonical bytes: [UInt8]) {
    var input = CanonicalReader(bytes)
    let frame: Frame? =
      switch bytes.first {
      case 0x12: input.message(tag: 0x12) { $0.raftFrame() }
      case 0x1a: input.message(tag: 0x1a) { $0.forward() }
      case 0x22: input.message(tag: 0x22) { $0.answer() }
      default: nil
      }
    guard let frame, input.isDone else { return nil }
    self = frame
  }
}

extension CanonicalReader {
  fileprivate mutating func request() -> Request? {
    let id = CommandID(high: fixed(tag: 0x09), low: fixed(tag: 0x11))
    let (actor, reason) = (text(tag: 0x1a), text(tag: 0x22))
    guard let token = message(tag: 0x2a, { $0.message(tag: 0x0a) { $0.tokenIssued() } }) else {
      return nil
    }
    let origin = fixed(tag: 0x31)
    let request = Request(
      id: id, command: .issueToken(token), actor: actor, reason: reason,
      origin: origin == 0 ? nil : NodeID(origin))
    return (try? request.checkLimits()) == nil ? nil : request
  }

  fileprivate mutating func forward() -> Frame? {
    let id = varint(tag: 0x08)
    return message(tag: 0x12) { $0.request() }.map { .forward(id: id, request: $0) }
  }

  fileprivate mutating func answer() -> Frame? {
    let id = varint(tag: 0x08)
    return message(tag: 0x12) { input in
      guard let first = input.index(tag: 0x08), let last = input.index(tag: 0x10), first > 0,
        first <= last
      else { return nil }
      return .answer(id: id, outcome: .committed(first: first, last: last))
    }
  }

  fileprivate mutating func raftFrame() -> Frame? {
    let (from, to) = (fixed(tag: 0x09), fixed(tag: 0x11))
    guard from != 0, to != 0, let term = index(tag: 0x18),
      let body = message(tag: 0x22, { $0.append() }) ?? message(tag: 0x2a, { $0.appendResponse() })
    else { return nil }
    var message = Message(from: from, to: to, term: term, body)
    // The tag of `standing` has two bytes.
    if consume(0x88) {
      guard let standing = UInt32(exactly: varint(tag: 0x01)), standing != 0 else { return nil }
      message.standing = standing
    }
    return .raft(message)
  }

  private mutating func append() -> Message.Body? {
    guard let previousIndex = index(tag: 0x08), let previousTerm = index(tag: 0x10),
      let commit = index(tag: 0x18)
    else { return nil }
    var entries: [Entry] = []
    while let entry = message(tag: 0x22, { $0.entry() }) { entries.append(entry) }
    let append = Message.Append(
      previousIndex: previousIndex, previousTerm: previousTerm, commit: commit, entries: entries)
    return (try? append.checkSequence()) == nil ? nil : .append(append)
  }

  private mutating func entry() -> Entry? {
    guard let index = index(tag: 0x08), let term = self.index(tag: 0x10), consume(0x2a),
      let stop = fieldEnd()
    else { return nil }
    defer { position = stop }
    return Entry(index: index, term: term, payload: Array(bytes[position..<stop]))
  }

  private mutating func appendResponse() -> Message.Body? {
    guard let index = index(tag: 0x08) else { return nil }
    let rejected = flag(tag: 0x10)
    guard let hint = self.index(tag: 0x18), let term = self.index(tag: 0x20) else { return nil }
    return .appendResponse(.init(index: index, rejected: rejected, hint: hint, hintTerm: term))
  }

  /// Reads an index or a term; nil if it is out of range.
  private mutating func index(tag: UInt8) -> UInt64? { try? bounded(varint(tag: tag), "") }
}
