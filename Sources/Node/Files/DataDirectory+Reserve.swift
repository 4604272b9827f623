package import Membership
import Platform

extension DataDirectory {
  /// The name of the file with the setting `disk-reserve`, as this node's kubelet has it.
  package static let diskReserveFile: String = "disk-reserve"

  /// Returns the reserve that the kubelet keeps, or will keep when it first starts.
  package func diskReserve() throws -> DiskReserve {
    let text = try PathReader.text(of: "\(components)/cluster/\(Self.diskReserveFile)")
    return DiskReserve(text ?? DiskReserve.usual)
  }
}
