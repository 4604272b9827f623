// Reads what this machine does about its firewall at a boot.

import Glibc
import Platform

/// The saved firewalls of a machine, and the units that load them.
struct BootFirewall: Sendable {
  var files: ReadResult<[SavedFirewall]> = .absent
  /// Absent without systemd.
  var failedUnits: ReadResult<[String]> = .absent

  /// Those of Debian's iptables-persistent and nftables, and of RHEL's services.
  private static let places: [(path: String, format: SavedFirewall.Format)] = [
    ("/etc/iptables/rules.v4", .iptables), ("/etc/iptables/rules.v6", .ip6tables),
    ("/etc/sysconfig/iptables", .iptables), ("/etc/sysconfig/ip6tables", .ip6tables),
    ("/etc/nftables.conf", .nftables), ("/etc/sysconfig/nftables.conf", .nftables),
  ]
  private static let units = [
    "netfilter-persistent", "nftables", "iptables", "ip6tables", "ufw", "firewalld",
  ].map { $0 + ".service" }
  private static var options: ProgramOptions { ProgramOptions(limit: .milliseconds(2500)) }

  static func ofMachine(hasSystemd: Bool) async -> BootFirewall {
    var facts = BootFirewall()
    do { facts.files = .value(try await savedFiles()) } catch {
      facts.files = .unreadable("\(error)")
    }
    guard hasSystemd else { return facts }
    do {
      let command = ["systemctl", "list-units", "--state=failed", "--plain", "--no-legend"]
      let words = try await LocalMachine.run(command + units, options)
        .split(whereSeparator: \.isWhitespace)
      facts.failedUnits = .value(units.filter { words.contains($0[...]) })
    } catch {
      facts.failedUnits = .unreadable("\(error)")
    }
    return facts
  }

  private static func savedFiles() async throws -> [SavedFirewall] {
    var files: [SavedFirewall] = []
    for (path, format) in places {
      guard var main = try await read([path], as: format).first else { continue }
      let parts = try await read(includes(in: main.text).flatMap(paths(matching:)), as: format)
      let isMixed = ([main] + parts).contains(where: \.hasRulesOfKubernetes)
      main.trial = await main.tried(isMixed: isMixed, options)
      files += [main] + parts
    }
    return files
  }

  private static func read(_ paths: [String], as format: SavedFirewall.Format) async throws
    -> [SavedFirewall]
  {
    var files: [SavedFirewall] = []
    for path in paths {
      guard let text = try await LocalMachine.text(of: path) else { continue }
      files.append(SavedFirewall(path: path, format: format, text: text))
    }
    return files
  }

  /// Returns the patterns of the files that a ruleset includes by their absolute paths.
  static func includes(in ruleset: String) -> [String] {
    ruleset.split(separator: "\n").compactMap { line in
      let words = line.split { $0.isWhitespace || $0 == "\"" }
      return words.count > 1 && words[0] == "include" && words[1].hasPrefix("/")
        ? String(words[1]) : nil
    }
  }

  private static func paths(matching pattern: String) -> [String] {
    var found = glob_t()
    defer { globfree(&found) }
    guard glob(pattern, 0, nil, &found) == 0 else { return [] }
    return (0..<Int(found.gl_pathc)).compactMap { found.gl_pathv[$0].map { String(cString: $0) } }
  }
}
