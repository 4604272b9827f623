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

    func applies(toIPv6 isIPv6: Bool) -> Bool { hostIP.isEmpty || hostIP.contains(":") == isIPv6 }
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

  /// Returns whether it has a hostPort in a family.
  func hasPorts(isIPv6: Bool) -> Bool {
    result.ips.contains { $0.address.contains(":") == isIPv6 }
      && capabilityArgs?.portMappings?.contains { $0.applies(toIPv6: isIPv6) } == true
  }

  /// Returns those of some pods that have hostPorts.
  static func withPorts(among ids: Set<String>) async throws -> [PodAttachment] {
    try await read(ids, having: #""HostPort":"#)
  }

  /// Returns the ids of the pods that have an address, by that address.
  static func running() async throws -> [String: String] {
    try await LocalMachine.read(NetworkLayout.leases + "/muster") { directory in
      try PathReader.names(in: directory).reduce(into: [:]) { ids, address in
        let id = (try PathReader.text(of: "\(directory)/\(address)") ?? "").prefix(
          while: \.isHexDigit)
        if id.count == 64 { ids[address] = String(id) }
      }
    }
  }

  /// Returns the files of some pods, as far as the plugins have set them up.
  /// - Parameter word: what a file must have to be worth decoding.
  static func read(_ ids: Set<String>, having word: String = "{") async throws -> [PodAttachment] {
    guard !ids.isEmpty else { return [] }
    return try await LocalMachine.read("/var/lib/cni/results") { directory in
      let texts = try ids.compactMap { try PathReader.text(of: "\(directory)/muster-\($0)-eth0") }
      // The runtime may be writing a file just now.
      return texts.filter { $0.firstRange(of: word) != nil }.compactMap {
        try? JSON.decode(Self.self, Array($0.utf8))
      }
    }
  }
}
