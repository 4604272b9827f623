import Basics

/// The free space of a disk below which the kubelet evicts pods. All of muster's own thresholds
/// lie some margins above it.
package struct DiskReserve: Hashable, Sendable {
  /// The default of the setting `disk-reserve`.
  package static let usual: String = "10GiB"

  /// The most bytes; nil where Kubernetes's own threshold holds.
  package let cap: Int?

  /// Reads the value of the setting.
  package init(_ text: String?) {
    cap = text.flatMap(SizeText.mebibytes).map { Int($0) << 20 }
  }

  /// Returns the bytes for a disk of that size.
  package func bytes(ofDisk size: Int) -> Int {
    cap.map { min(size / 100 * 5, $0) } ?? size / 100 * 15
  }
}

extension SettingType<DiskReserve> {
  static var diskReserve: Self {
    let summary = "off, or a size of 1GiB or more"
    var syntax = SettingSyntax(summary: summary, isSwitch: true) { key, value in
      value == "off" || DiskReserve(value).cap ?? 0 >= 1 << 30
        ? nil : "\(key) is \(summary), like \(DiskReserve.usual), not \(quoted(value))"
    }
    syntax.normalized = { text in
      TypedValue.truth(text).map { $0 ? DiskReserve.usual : "off" } ?? text.replacing(" ", with: "")
    }
    return Self(syntax: syntax) { DiskReserve($0) }
  }
}
