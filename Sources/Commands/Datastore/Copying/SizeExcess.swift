// What to do about objects that do not fit into a datastore.

import Membership
package import Platform

/// Objects that count more than a datastore's limit.
package struct SizeExcess {
  private let size: Int
  private let limit: Int

  /// Returns nil if they fit. Both are bytes.
  package init?(size: Int, limit: Int) {
    guard size > limit else { return nil }
    self.size = size
    self.limit = limit
  }

  package var finding: String {
    "the objects count \(size >> 20 + 1) MiB, and the datastore's limit is \(limit >> 20) MiB"
  }

  /// The command for a limit that leaves a quarter more, if it can; nil if no limit is enough.
  package var command: String? {
    let largest = Policy.allowedDatastoreLimits.upperBound
    guard size < Int(largest) << 20 else { return nil }
    let wanted = UInt32((size + size / 4) >> 30 + 1) * 1024
    return "muster set datastore-limit=\(SizeText.of(mebibytes: min(wanted, largest)))"
  }

  /// The refusal to load them.
  package var failure: Failure {
    Failure(
      "\(finding). Nothing was changed. "
        + (command.map { "Raise the limit, then run the same command again: \($0)" }
          ?? "No limit is above 8GiB, so first delete objects in the old datastore"))
  }
}
