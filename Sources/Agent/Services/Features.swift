package import FeatureKit
import IngressFeature
import NetworkFeature
import NotificationsFeature
import SoftwareFeature
import UndoFeature
import VolumesFeature

extension NodeAccess {
  /// Creates all features of an agent.
  package func makeFeatures() -> [any AgentFeature] {
    [
      PodNetworkFeature(self), Software(self), Storage(self), IngressTools(self),
      ObjectHistory(self, volumes: VolumeCalls(self).find), Notify(self),
    ]
  }
}
