import Platform

/// A file in which the runtime's CNI library keeps a pod's arguments and result.
struct PodAttachment: Decodable {
  struct Mapping: Codable {
    var hostPort, containerPort: Int
    var `protocol`, hostIP: String

    /// As containerd spells them. The plugin takes any case.
    enum CodingKeys: String, CodingKey {
      case hostPort = "HostPort"
      case containerPort = "ContainerPort"
      case `protocol` = "Protocol"
      case hostIP = "HostIP"
    }
  }
  struct Arguments: Codable { var portMappings: [Mapping]? }
  struct Result: Codable {
    struct Interface: Codable { var name, sandbox: String? }
    struct Address: Codable {
      var version: String?
      var address: String
      var gateway: String?
      var interface: Int?
    }
    var cniVersion: String
    var interfaces: [Interface]
    var ips: [Address]
  }

  var containerId, ifName: String
  /// Pairs of a name and a value.
  var cniArgs: [[String]]?
  var capabilityArgs: Arguments?
  var result: Result

  var hasPorts: Bool { capabilityArgs?.portMappings?.isEmpty == false }

  /// Returns the ids of the pods that have an address, by that address.
  static func running() -> [String: String] {
    let folder = NetworkLayout.leases + "/muster"
    return FileSystem.names(in: folder).reduce(into: [:]) { ids, address in
      let id = FileSystem.text(of: "\(folder)/\(address)").prefix(while: \.isHexDigit)
      if id.count == 64 { ids[address] = String(id) }
    }
  }

  /// Returns the file of a pod; it is empty until the plugins have set the pod up.
  static func text(of id: String) -> String {
    FileSystem.text(of: "/var/lib/cni/results/muster-\(id)-eth0")
  }
}

extension PodAttachment {
  /// Returns nil until the runtime has written all of a pod's file.
  init?(id: String) {
    guard let attachment = try? JSON.decode(Self.self, Array(Self.text(of: id).utf8)) else {
      return nil
    }
    self = attachment
  }
}
