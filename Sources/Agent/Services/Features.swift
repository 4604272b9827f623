import IngressFeature
import NetworkFeature
package import NodeKit
import NotifyFeature
import ObjectHistoryFeature
import SoftwareFeature
import StorageFeature

extension NodeAccess {
  /// Creates all features of an agent.
  package func makeFeatures() -> [any AgentFeature] {
    [
      PodNetworkFeature(self), Software(self), Storage(self), IngressTools(self),
      ObjectHistory(self, volumes: VolumeCalls(self).find), Notify(self),
    ]
  }
}
