import Membership

extension Samples {
  static let encryptedRange = NodeRange(
    node: n2, number: 3, address: "10.0.0.2/24",
    encryption: NodeEncryption(.sealed, key: "AQIDBAUGBwgJCgsMDQ4PEBESExQVFhcYGRobHB0eHyA="))
}
