// The watches of one call.

import Datastore

final class WatchStream {
  let call: GRPCCall
  private unowned let hub: WatchHub
  var watches: [Int64: WatchHub.Watch] = [:]
  private var nextNumber: Int64 = 0
  /// Whether the client waits for the current revision.
  private var owesProgress = false

  init(call: GRPCCall, hub: WatchHub) {
    self.call = call
    self.hub = hub
  }

  func receive(_ message: ArraySlice<UInt8>) throws {
    var reader = ProtobufReader(message)
    while let field = try reader.next() {
      switch field.number {
      case 1: create(try WatchRequest(message: try field.value.bytes))
      case 2:
        let number = try StoreRequest.numbers(try field.value.bytes).0
        guard let watch = watches.removeValue(forKey: number) else { continue }
        hub.remove(watch)
        send { writer in
          writer.add(2, number)
          writer.add(4, true)
        }
        answerProgress()
      case 3:
        owesProgress = true
        answerProgress()
      default: break
      }
    }
  }

  private func create(_ request: WatchRequest) {
    var number = request.number
    if let reason = request.refusal { return refuse(because: reason) }
    if number == 0 {
      while watches[nextNumber] != nil { nextNumber += 1 }
      number = nextNumber
      nextNumber += 1
    } else if watches[number] != nil {
      return refuse(because: "mvcc: duplicate watch ID provided on the WatchStream")
    }
    send { writer in
      writer.add(2, number)
      writer.add(3, true)
    }
    let start = request.start == 0 ? hub.publishedRevision + 1 : Revision(request.start)
    watches[number] = hub.add(
      { id in
        Watcher(
          id: id, keys: request.keys, from: start, wantsPrevious: request.wantsPrevious,
          omitsPuts: request.omitsPuts, omitsDeletions: request.omitsDeletions)
      }, number: number, wantsProgress: request.wantsProgress,
      wantsFragments: request.wantsFragments, stream: self)
  }

  /// Answers a request without creating a watch. The answer names none, or the client would take
  /// it for the end of one that exists.
  private func refuse(because reason: String) {
    send { writer in
      writer.add(2, -1 as Int64)
      writer.add(3, true)
      writer.add(4, true)
      writer.add(6, reason)
    }
  }

  /// Tells the client that the changes it still needs are compacted.
  func cancel(_ watch: WatchHub.Watch, compacted: Revision) {
    watches[watch.number] = nil
    hub.remove(watch)
    send { writer in
      writer.add(2, watch.number)
      writer.add(4, true)
      writer.add(5, compacted)
      writer.add(6, GRPCStatus.compacted.message)
    }
    answerProgress()
  }

  /// Sends the current revision if the client waits for it and all its watches have got everything
  /// up to there.
  func answerProgress() {
    guard owesProgress else { return }
    guard watches.values.allSatisfy(hub.isCurrent) else {
      hub.isProgressOwed = true
      return
    }
    owesProgress = false
    send { $0.add(2, -1 as Int64) }
  }

  private func send(_ write: (inout ProtobufWriter) -> Void) {
    var writer = ProtobufWriter()
    writer.add(hub.header)
    write(&writer)
    call.send(writer.bytes)
  }
}

/// etcd's `WatchCreateRequest`.
private struct WatchRequest {
  var keys = KeyRange([0])
  var start: Int64 = 0
  var number: Int64 = 0
  var wantsProgress = false
  var wantsPrevious = false
  var omitsPuts = false
  var omitsDeletions = false
  var wantsFragments = false

  /// Why no watch can be created; nil if one can.
  var refusal: String? {
    if start < 0 { return GRPCStatus.compacted.message }
    return keys.contains(keys.start) ? nil : "mvcc: watcher range is empty"
  }

  init(message: ArraySlice<UInt8>) throws(MalformedMessage) {
    var key: Key = []
    var end: Key = []
    var reader = ProtobufReader(message)
    while let field = try reader.next() {
      switch field.number {
      case 1: key = try field.value.array
      case 2: end = try field.value.array
      case 3: start = try field.value.signed
      case 4: wantsProgress = try field.value.bool
      case 5:
        // One number, or several in one field.
        let filters =
          if case .number(let filter) = field.value { [filter] } else {
            try field.value.bytes.map { UInt64($0) }
          }
        omitsPuts = omitsPuts || filters.contains(0)
        omitsDeletions = omitsDeletions || filters.contains(1)
      case 6: wantsPrevious = try field.value.bool
      case 7: number = try field.value.signed
      case 8: wantsFragments = try field.value.bool
      default: break
      }
    }
    keys = KeyRange(key.isEmpty ? [0] : key, end: end)
  }
}
