// What reports and events call the parts of a round of backups.

import Basics
package import Membership

extension SavedData.Kind {
  /// What follows the time of such a backup wherever that is shown.
  package var mark: String {
    switch self {
    case .consistent: ""
    case .live: " (taken live)"
    case .dumped: " (taken live, with a dump)"
    }
  }
}

extension RoundOutcome {
  /// What it has saved, like `the cluster and 3 volumes`.
  package var content: String {
    let volumes = saved.count { $0.name != SavedData.cluster }
    return (volumes < saved.count ? "the cluster and " : "") + counted(volumes, "volume")
  }

  /// Returns the part of a round that a key in `problems` stands for.
  package static func part(_ key: String) -> String {
    key == ofCluster ? "the cluster" : "the volumes on \(key)"
  }
}
