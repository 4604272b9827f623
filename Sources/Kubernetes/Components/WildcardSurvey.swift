// A pod looks for an outside name like example.org under each search domain first. If one of those
// has a wildcard record, the pod gets the wildcard's address for every outside name. The machine
// itself tries the plain name first, and so does not show the fault.

import Basics
import Membership
import Platform

/// What the machine's name servers have said about its search domains.
struct WildcardSurvey: Sendable {
  private enum Finding: Equatable {
    case wildcard, ordinary
    case unknown(String)
  }

  /// The time between two surveys. The shorter one applies after a question without an answer.
  private static let interval = Duration.seconds(600)
  private static let retryInterval = Duration.seconds(30)
  /// The C library asks no more servers.
  private static let serverLimit = 3

  private var findings: [String: Finding] = [:]
  private var servers: [Host] = []
  private var due = Instant.zero

  /// Asks again if that is due, or if the machine has other domains or servers.
  func renewed(for machine: MachineFacts, by probe: any ComponentProbe, at now: Instant) async
    -> WildcardSurvey
  {
    let domains = Set(machine.resolverFile.searchDomains)
    let servers = Array(machine.resolvers.prefix(Self.serverLimit))
    guard now >= due || domains != Set(findings.keys) || servers != self.servers else {
      return self
    }
    var new = WildcardSurvey()
    new.servers = servers
    new.findings = await withTaskGroup(of: (String, Finding).self) { group in
      for domain in domains {
        group.addTask { (domain, await Self.ask(servers, about: domain, by: probe)) }
      }
      return await group.reduce(into: [:]) { $0[$1.0] = $1.1 }
    }
    new.due = now + (new.unansweredNote(except: []) == nil ? Self.interval : Self.retryInterval)
    return new
  }

  private static func ask(_ servers: [Host], about domain: String, by probe: any ComponentProbe)
    async -> Finding
  {
    var reason = "the machine has no name server"
    for server in servers {
      do { return try await probe.hasWildcard(domain, at: server) ? .wildcard : .ordinary } catch {
        reason = "the name server \(server): \(error)"
      }
    }
    return .unknown(reason)
  }

  /// Returns the domains that have a wildcard. Without an answer, a domain keeps its last one.
  /// - Parameter known: the last result.
  func wildcards(after known: [String]) -> [String] {
    // Until DHCP answers, the machine has neither servers nor domains.
    guard !servers.isEmpty else { return known }
    return findings.filter { domain, finding in
      finding == .wildcard || finding != .ordinary && known.contains(domain)
    }.keys.sorted()
  }

  /// Returns a note that names a domain about which no server has answered; nil if there is none.
  /// - Parameter wildcards: the domains that are known to have a wildcard, and need no note.
  func unansweredNote(except wildcards: [String]) -> String? {
    for domain in findings.keys.sorted() where !wildcards.contains(domain) {
      guard case .unknown(let reason)? = findings[domain] else { continue }
      return "muster cannot find out whether every name in the search domain "
        + "\(escapedForDisplay(domain)) resolves (\(reason))"
    }
    return nil
  }
}
