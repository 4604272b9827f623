// JSON types about the Kubernetes components that muster runs.

import Basics
import Membership
package import Projections

/// `GET /v1/kubernetes` on the local socket, and what `muster kubernetes status -o json` prints.
package struct ComponentsAnswer: Codable, Sendable {
  package enum State: String, Codable, Sendable {
    /// It waits for another component.
    case waiting
    case starting, ready, failing
    /// An operator stopped it.
    case stopped
  }

  package struct Row: Codable, Sendable, Equatable {
    package var name: String
    package var state: State
    package var pid: Int32?
    /// How often it ended or hung since the agent started.
    package var restarts: Int = 0
    /// What is wrong, also with a component that is ready; nil if nothing is.
    package var problem: String?
    /// What to type to solve the problem, or to see more of it.
    package var fix: String?
    /// The end of its output when the problem arose.
    package var lastLines: [String] = []

    package init(name: String, state: State) {
      self.name = name
      self.state = state
    }
  }

  /// What the probes of this node have found.
  package struct Probes: Codable, Equatable, Sendable {
    /// Whether something is not tried yet, or has only just begun to fail.
    package var isPending: Bool
    package var failures: [Alert]

    package init(isPending: Bool, failures: [Alert] = []) {
      self.isPending = isPending
      self.failures = failures
    }
  }

  package var schemaVersion: Int = 1
  /// The directory with the programs.
  package var folder: String
  /// Their release; nil until they are accepted.
  package var version: String?
  /// Why the programs are not used.
  package var problem: String?
  package var components: [Row] = []
  /// The path of the socket at which the kubelet expects the container runtime.
  package var runtime: String?
  /// Whether the cluster's DNS answers this machine; nil if no API server tells where it is.
  package var hasDNS: Bool?
  /// The address of its Service; nil if there is none.
  package var dnsAddress: String?
  /// Whether the log has this node's API server as ready. Only `?brief=1` tells, in place of DNS.
  package var isListed: Bool?
  /// Whether the settings have `hardening`, and a key for Secrets; nil if the cluster has none, or
  /// this node is a worker.
  package var isHardened: Bool?
  package var encryptsSecrets: Bool?
  /// What is wrong with the pods' network, DNS or images here.
  package var troubles: [String]?
  /// What works, but may not do so for long or for all pods.
  package var notes: [String]?
  /// Nil if the setting `probes` is off.
  package var probes: Probes?

  /// The other conditions that fail on this node; nil if none does.
  package var conditions: [Alert]?

  package init(folder: String) { self.folder = folder }

  /// Why this node's API server cannot yet stand in for another; nil if it can, or none is to run.
  package var apiserverObstacle: String? {
    guard let row = components.first(where: { $0.name == "kube-apiserver" }), row.state != .stopped
    else { return nil }
    guard row.state == .ready else {
      return "the API server here is not ready" + ((problem ?? row.problem).map { ": \($0)" } ?? "")
    }
    return isListed == false ? "the API server here is not in the list of the proxies yet" : nil
  }

  /// Returns the problems as `status`, `health` and `doctor` show them.
  package func alerts(on node: String) -> [Alert] {
    func alert(_ text: String, _ fix: String?) -> Alert {
      Alert(
        .components, of: node, text: text,
        fix: "on \(node): \(fix ?? "muster kubernetes status")")
    }
    if let problem { return [alert("Kubernetes is not started on \(node): \(problem)", nil)] }
    if components.contains(where: { $0.state == .stopped }) {
      return [.stopped(on: node)]
    }
    return components.compactMap { row in
      let lines = row.lastLines.suffix(2).map { "\n    \($0)" }.joined()
      return row.problem.map { alert("\(row.name) on \(node): \($0)\(lines)", row.fix) }
    } + (troubles ?? []).map { alert("on \(node), \($0)", nil) }
  }

  /// The text for people.
  package var pretty: String {
    var text = "kubernetes: \(version ?? "no release") from \(escapedForDisplay(folder))\n"
    if let problem { text += "  \(problem)\n" }
    guard !components.isEmpty else { return text }
    let rows = components.map {
      [$0.name, $0.state.rawValue, $0.pid.map(String.init) ?? "-", "\($0.restarts)"]
    }
    let table = TextTable(header: ["COMPONENT", "STATE", "PID", "RESTARTS"], rows: rows)
    text += "\n" + table.render(indent: 2)
    for row in components {
      guard let problem = row.problem else { continue }
      text += "\n\(row.name): \(problem)\n" + row.lastLines.map { "    \($0)\n" }.joined()
      if let fix = row.fix { text += "next: \(fix)\n" }
    }
    let problems = (troubles ?? []) + ((probes?.failures ?? []) + (conditions ?? [])).map(\.text)
    for line in problems + (notes ?? []).map({ "note: \($0)" }) { text += "\n\(line)\n" }
    return text
  }
}

/// `POST /v1/node/kubernetes` on the local socket.
package enum ComponentsChange: Codable, Sendable {
  case start
  case stop
  /// Stops the pods, too, and removes their network.
  case stopPods
  /// Does the same, but moves no pod to another node.
  case stopPodsInPlace
  /// Ends the pods before the machine shuts down. They start again with it.
  case shutDown
  /// Restarts these components; all if there are none.
  case restart(components: [String])
  case upgrade(folder: String)
}

/// The body of `API.withdrawPods`.
package struct WithdrawalRequest: Codable, Sendable {
  /// Whether the pods that can run elsewhere are replaced there.
  package var movesPods: Bool

  package init(movesPods: Bool) { self.movesPods = movesPods }
}

/// The answer of `API.depart`.
package struct DepartureAnswer: Codable, Sendable {
  /// What `API.commands` would answer.
  package var outcome: [UInt8]
  /// What became of the node's pods; nil if it was not drained.
  package var drain: String?

  package init(outcome: [UInt8], drain: String?) {
    self.outcome = outcome
    self.drain = drain
  }
}

/// What `muster kubernetes certificates -o json` prints.
package struct CertificateList: Codable, Sendable {
  package struct Row: Codable, Sendable {
    package var name: String
    package var subject: String?
    package var names: [String] = []
    /// RFC 3339.
    package var expires: String
    /// From when on muster replaces it, RFC 3339; nil if it does not.
    package var renews: String?

    package init(name: String, expires: String) {
      self.name = name
      self.expires = expires
    }
  }
  package var schemaVersion: Int = 1
  package var certificates: [Row]

  package init(_ certificates: [Row]) { self.certificates = certificates }

  /// The text for people.
  package var pretty: String {
    let rows = certificates.map {
      [$0.name, String($0.expires.prefix(10)), String($0.renews?.prefix(10) ?? "-")]
    }
    return TextTable(header: ["CERTIFICATE", "EXPIRES", "RENEWS"], rows: rows).render()
  }
}

/// Where clients outside the cluster reach the API.
package struct APIServerList: Codable, Sendable {
  /// The floating address, with its port.
  package var shared: String?
  /// The address of each node's API server, by name.
  package var nodes: [String: String] = [:]
  /// The setting `cluster-name`.
  package var name: String?

  package init() {}
}
