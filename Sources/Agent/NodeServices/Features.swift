import CertificateFeature
import NetworkFeature
package import NodeKit
import ObjectHistoryFeature
import SoftwareFeature
import StorageFeature

extension NodeAccess {
  /// Creates all features of an agent.
  package func makeFeatures() -> [any AgentFeature] {
    [
      Networking(self), Software(self), Storage(self), SiteCertificates(self),
      ObjectHistory(self, volumes: VolumeCalls(self).perform),
    ]
  }
}
