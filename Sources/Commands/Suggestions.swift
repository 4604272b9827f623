// What to say about a command or a setting that does not exist.

import Basics
import Membership
import Platform

enum Suggestions {
  /// Commands of kubectl that muster does not have.
  private static let kubectlCommands: Set<String> = [
    "annotate", "api-resources", "api-versions", "apply", "attach", "auth", "autoscale",
    "cluster-info", "cordon", "cp", "create", "debug", "delete", "describe", "edit", "exec",
    "explain", "expose", "kustomize", "label", "patch", "port-forward", "proxy", "replace", "run",
    "scale", "taint", "top", "wait",
  ]

  /// What people mean by the words of k3s, MicroK8s and other programs. Where that stops or deletes
  /// something, the advice is to read its help.
  private static let commandAdvice: [(words: [String], advice: String)] = [
    (["server", "install"], "muster init begins a cluster; muster join adds this machine to one"),
    (["add", "invite", "token create", "token generate"], "to admit a machine: muster add-node"),
    (["list", "ls"], "muster nodes lists the nodes; for pods: muster kubectl get pods -A"),
    (["log", "logs"], "muster events shows what happened; for a pod: muster kubectl logs POD"),
    (["remove", "rm"], "to remove a node, see: muster help remove-node"),
    (["token delete"], "to end a join token, see: muster help token revoke"),
    (["uninstall"], "see \"Uninstall muster\" in /usr/share/doc/muster/manual/Upgrades.md"),
    (["killall"], "to end all pods of this node, see: muster help stop"),
    (["drain"], "to move the pods off a node, see: muster help maintenance enter"),
    (
      ["uncordon"],
      "after a drain: muster maintenance exit NODE. Else: muster kubectl uncordon NODE"
    ),
    (["policy set"], "to change the policy: muster set KEY=VALUE"),
    (["config show"], "for the agent's options: muster agent-options"),
    (["kubeconfig"], "muster config prints it"),
    (["addon", "addons"], "for the add-ons, see: muster help enable"),
    (["crictl"], "for this node's containers: muster ctr containers list"),
    (["etcd-snapshot", "snapshot", "dbctl"], "to save the cluster, see: muster help backup"),
    (["secrets-encrypt"], "for a new key, see: muster help kubernetes rotate-secrets-key"),
    (
      ["inspect", "check-config"],
      "muster doctor checks this machine; muster bundle packs a report for others"
    ),
    (
      ["refresh-certs", "certificate"],
      "muster renews certificates by itself. To list them: muster kubernetes certificates"
    ),
  ]

  /// The settings for the flags of k3s.
  private static let settingAdvice = [
    "tls-san": "for further names in the certificate: muster set api-names=NAME",
    "cluster-cidr": "it is pod-range, which only muster init sets. See: muster get pod-range",
    "service-cidr":
      "it is service-range, which only muster init sets. See: muster get service-range",
    "kubelet-arg": "write a flag like kubelet.max-pods=200",
    "kube-apiserver-arg": "write a flag like kube-apiserver.event-ttl=2h",
    "kube-controller-manager-arg": "write a flag as kube-controller-manager.FLAG=VALUE",
    "kube-scheduler-arg": "write a flag as kube-scheduler.FLAG=VALUE",
    "kube-proxy-arg": "write a flag as kube-proxy.FLAG=VALUE",
    "node-label": "to label a node: muster kubectl label node NODE KEY=VALUE",
    "node-taint": "for taints, see: muster kubectl taint --help",
  ]

  /// The commands that may be guessed from a typing error, since they stop and delete nothing.
  private static let harmless: Set<String> = [
    "add-node", "agent-options", "backup", "bisect", "blame", "bundle", "certificates",
    "completion", "config", "ctr", "datastore", "diff", "doctor", "events", "export", "flags",
    "get", "health", "helm", "help", "history", "images", "incidents", "kubectl", "kubernetes",
    "list", "maintenance", "nodes", "policy", "provider", "replay", "rollout", "show", "start",
    "status", "timeline", "token", "ui", "user", "verify", "version", "volume", "what-if", "why",
  ]

  /// Returns the message for a word that is none of the commands `names` of `muster PATH`.
  static func unknownCommand(_ typed: String, after path: [String], among names: [String]) -> String
  {
    func full(_ name: String) -> String { (path + [name]).joined(separator: " ") }
    let word = typed.lowercased()
    let problem = "there is no command \(full(shellQuoted(typed)))"
    if path.isEmpty, kubectlCommands.contains(word) {
      return "\(problem). It is kubectl's: muster kubectl \(word)"
    }
    if let known = commandAdvice.first(where: { $0.words.contains(full(word)) }) {
      return "\(problem): \(known.advice)"
    }
    let similar = names.filter { isTypingError(word, for: $0) }
    let guesses = similar.filter(harmless.contains)
    if !guesses.isEmpty {
      return "\(problem); did you mean \(joinedList(guesses.map(full), "or"))?"
    }
    if let name = similar.first {
      return "\(problem). For a similar one: muster help \(full(name))"
    }
    return "\(problem). For a list: muster help "
      + (path.isEmpty ? "all" : path.joined(separator: " "))
  }

  /// Returns the message for a key that is no setting.
  static func unknownSetting(_ key: String) -> String {
    let word = key.lowercased()
    let problem = "there is no setting \(quoted(key))"
    if let advice = settingAdvice[word] { return "\(problem): \(advice)" }
    var guesses = SettingTable.named.map(\.name).filter { isTypingError(word, for: $0) }
    if case let parts = word.split(separator: ".", maxSplits: 1).map(String.init), parts.count == 2
    {
      guesses += Component.allCases.map(\.rawValue)
        .filter { isTypingError(parts[0], for: $0) || $0 == "kube-" + parts[0] }
        .map { "\($0).\(escapedForDisplay(parts[1]))" }
    }
    return guesses.isEmpty
      ? "\(problem). For a list: muster help settings"
      : "\(problem); did you mean \(joinedList(guesses, "or"))?"
  }

  /// Returns whether a word is the beginning of a name, or differs from it in one place: by one
  /// letter, by two swapped ones, or in a long name by any two.
  private static func isTypingError(_ word: String, for name: String) -> Bool {
    if word.count >= 3, name.hasPrefix(word) { return true }
    let start = zip(word, name).prefix(while: ==).count
    let typed = word.dropFirst(start)
    let right = name.dropFirst(start)
    let end = zip(typed.reversed(), right.reversed()).prefix(while: ==).count
    let wrong = typed.dropLast(end)
    let missing = right.dropLast(end)
    let length = max(wrong.count, missing.count)
    return length <= 1 || length == 2 && (name.count >= 8 || wrong.reversed() == Array(missing))
  }
}
