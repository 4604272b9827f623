// How fast a leader may send to one member.

/// The state of the flow to a member. A pause, a window or a snapshot's index ends with its case.
enum AppendFlow: Sendable {
  /// It is unknown where the logs agree, so more than one append at a time could be wasted.
  case probe(isPaused: Bool)
  /// The logs agree, so appends run ahead of their acknowledgements.
  case replicate(AppendWindow)
  /// The member can use no append until this snapshot arrives.
  case snapshot(Index)

  var state: Progress.State {
    switch self {
    case .probe: .probe
    case .replicate: .replicate
    case .snapshot: .snapshot
    }
  }

  var isPaused: Bool {
    switch self {
    case .probe(let isPaused): isPaused
    case .replicate(let window): window.isPaused
    case .snapshot: true
    }
  }

  var window: AppendWindow? {
    if case .replicate(let window) = self { window } else { nil }
  }

  /// The index of the snapshot on its way; 0 if there is none.
  var snapshotIndex: Index {
    if case .snapshot(let index) = self { index } else { 0 }
  }

  /// Changes the window in place, if there is one.
  mutating func withWindow(_ body: (inout AppendWindow) -> Void) {
    guard case .replicate(var window) = self else { return }
    self = .probe(isPaused: false)  // A second reference would make `body` copy the window.
    body(&window)
    self = .replicate(window)
  }
}

/// The appends that a member has not acknowledged, oldest first.
struct AppendWindow: Sendable {
  private var appends: [(end: Index, bytes: Int)] = []
  private var bytes = 0
  /// A full window pauses only until the member responds. It may be full of lost appends.
  var isPaused = false

  var count: Int { appends.count }

  func isFull(under options: Machine.Options) -> Bool {
    count >= options.maxInflightMessages || bytes >= options.maxInflightBytes
  }

  mutating func record(_ entries: [Entry], under options: Machine.Options) {
    if let end = entries.last?.index {
      let payload = entries.payloadBytes
      appends.append((end, payload))
      bytes = bytes.addingSaturated(payload)
    }
    isPaused = isFull(under: options)
  }

  mutating func acknowledge(through index: Index) {
    let arrived = appends.firstIndex { $0.end > index } ?? count
    bytes -= appends[..<arrived].reduce(0) { $0 + $1.bytes }
    appends.removeFirst(arrived)
    isPaused = false
  }
}
