// Moves bytes from one socket to another: through one buffer, or for large transfers through a
// pipe.

import Synchronization

/// The memory that a loop reads into.
final class ScratchBuffer {
  let bytes: UnsafeMutableRawBufferPointer

  init(size: Int) { bytes = .allocate(byteCount: size, alignment: 4096) }

  deinit { bytes.deallocate() }
}

extension ProxyReactor {
  /// Why `move` stopped.
  enum MoveResult {
    /// Nothing can move until a socket changes.
    case idle
    /// More can move, but other sessions have their turn first.
    case more
    case sourceFailed
    case targetFailed
  }

  enum WriteResult {
    case done
    case wouldBlock
    case failed
  }

  private static let pipeSize = 1 << 20

  /// Moves bytes until the source is empty, the target is full, or the session's fair turn is over.
  func move(
    _ flow: inout Flow, _ source: Socket, _ target: Socket, _ meter: borrowing Atomic<UInt64>
  )
    -> MoveResult
  {
    var turns = 16
    while true {
      switch flush(&flow, target) {
      case .done: break
      case .wouldBlock: return .idle
      case .failed: return .targetFailed
      }
      if flow.sourceEnded {
        if !flow.targetEnded { target.shutdownOutput() }
        flow.targetEnded = true
        discardPending(&flow)
        return .idle
      }
      guard flow.readable, !flow.targetEnded else { return .idle }
      turns -= 1
      if turns < 0 { return .more }
      switch flow.isLarge ? fill(&flow, source) : copy(&flow, source, target) {
      case .bytes(let count):
        flow.total += UInt64(count)
        meter.increment(UInt64(count))
      case .wouldBlock: flow.readable = false
      case .endOfStream: flow.sourceEnded = true
      case .failed(let code): return code == Self.writeFailed ? .targetFailed : .sourceFailed
      }
    }
  }

  private static var writeFailed: Int32 { -1 }

  private func copy(_ flow: inout Flow, _ source: Socket, _ target: Socket) -> Socket.TransferResult
  {
    let moved = source.read(into: scratch.bytes)
    guard case .bytes(let count) = moved else { return moved }
    if count == scratch.bytes.count {
      flow.fullReads += 1
      flow.isLarge = flow.fullReads >= 4
    } else {
      flow.fullReads = 0
      if !flow.endAnnounced { flow.readable = false }
    }
    let bytes = UnsafeRawBufferPointer(rebasing: scratch.bytes[..<count])
    return write(&flow, bytes, target) == .failed ? .failed(Self.writeFailed) : moved
  }

  private func fill(_ flow: inout Flow, _ source: Socket) -> Socket.TransferResult {
    guard var pipe = flow.pipe ?? pipes.popLast() ?? Pipe(size: Self.pipeSize) else {
      // Without descriptors for a pipe, the buffer is used.
      flow.isLarge = false
      flow.fullReads = 0
      return .bytes(0)
    }
    let moved = pipe.fill(from: source, most: Self.pipeSize)
    flow.pipe = pipe
    if case .wouldBlock = moved { recyclePipe(&flow) }
    return moved
  }

  /// Recycles the flow's pipe if it is empty, or else closes it.
  private func recyclePipe(_ flow: inout Flow) {
    guard let pipe = flow.pipe else { return }
    flow.pipe = nil
    if pipe.byteCount == 0, pipes.count < 16 { pipes.append(pipe) } else { pipe.close() }
  }

  /// Discards bytes that were not written.
  func discardPending(_ flow: inout Flow) {
    flow.pending = []
    recyclePipe(&flow)
  }

  /// Writes the flow's pending bytes.
  func flush(_ flow: inout Flow, _ target: Socket) -> WriteResult {
    while let byteCount = flow.pipe?.byteCount, byteCount > 0 {
      guard flow.writable else { return .wouldBlock }
      switch flow.pipe?.drain(to: target) {
      case .bytes: continue
      case .wouldBlock:
        flow.writable = false
        return .wouldBlock
      default: return .failed
      }
    }
    guard flow.offset < flow.pending.count else { return .done }
    guard flow.writable else { return .wouldBlock }
    let result = flow.pending.withUnsafeBytes { all -> Socket.TransferResult in
      target.write(UnsafeRawBufferPointer(rebasing: all[flow.offset...]))
    }
    switch result {
    case .bytes(let count):
      flow.offset += count
      if flow.offset < flow.pending.count {
        flow.writable = false
        return .wouldBlock
      }
      flow.pending = []
      flow.offset = 0
      return .done
    case .wouldBlock:
      flow.writable = false
      return .wouldBlock
    default: return .failed
    }
  }

  /// Writes bytes, and keeps those that the target does not accept.
  func write(_ flow: inout Flow, _ bytes: UnsafeRawBufferPointer, _ target: Socket) -> WriteResult {
    switch target.write(bytes) {
    case .bytes(let count):
      if count == bytes.count { return .done }
      flow.keep(UnsafeRawBufferPointer(rebasing: bytes[count...]))
      return .wouldBlock
    case .wouldBlock:
      flow.keep(bytes)
      return .wouldBlock
    default: return .failed
    }
  }
}
