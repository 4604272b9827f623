// What tools/fuzz does with an input. tools/fuzz-targets has links to these files. They are here so
// that every build of the tests compiles them.

/// A law that an input breaks.
struct BrokenLaw: Error, CustomStringConvertible {
  let description: String
}

enum FuzzTargets {
  /// No input may end the process, or make its target throw. tools/fuzz reads the names from here.
  static let all: [String: @Sendable ([UInt8]) async throws -> Void] = [
    "frame": MessageTargets.frame,
    "hello": MessageTargets.hello,
    "introduction": MessageTargets.introduction,
    "request": MessageTargets.request,
    "envelope": MessageTargets.envelope,
    "message": MessageTargets.raftMessage,
    "recollections": MessageTargets.peerRecords,
    "join-string": MessageTargets.joinString,
    "etcd-requests": MessageTargets.storeRequests,
    "datastore-frame": MessageTargets.datastoreFrame,
    "yaml": FileTargets.yaml,
    "export": FileTargets.export,
    "backup": FileTargets.backup,
    "stored-object": ObjectTargets.storedObject,
    "audit-log": ObjectTargets.auditLog,
    "image-archive": ObjectTargets.imageArchive,
    "archive-block": ObjectTargets.archiveBlock,
  ]
}

/// Throws unless a law holds.
func demand(_ holds: Bool, _ failure: @autoclosure () -> String) throws {
  guard holds else { throw BrokenLaw(description: failure()) }
}

/// Splits an input into pieces: a byte for the kind, a byte for the length, and the content.
func pieces(of input: [UInt8]) -> [(kind: UInt8, content: [UInt8])] {
  var rest = input[...]
  var pieces = [(kind: UInt8, content: [UInt8])]()
  while let kind = rest.popFirst(), let length = rest.popFirst() {
    pieces.append((kind, Array(rest.prefix(Int(length)))))
    rest = rest.dropFirst(Int(length))
  }
  return pieces
}
