import NetworkFeature
package import NodeKit
import ObjectHistoryFeature
import SiteFeature
import SoftwareFeature
import StorageFeature

extension NodeAccess {
  /// Creates all features of an agent.
  package func makeFeatures() -> [any AgentFeature] {
    [
      Networking(self), Software(self), Storage(self), Sites(self),
      ObjectHistory(self, volumes: VolumeCalls(self).perform),
    ]
  }
}
