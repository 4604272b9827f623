package import Basics

/// All settings of a cluster, one row each. Parsing, `muster get`, `unset`, help, completions and
/// the manual's table follow from the rows. `setup[\.failover]` reads one, with its type.
///
/// The log keeps names and values, so a name never gets another meaning.
package struct SettingTable: Sendable {
  // MARK: Add-ons

  package let network = SettingRow(
    "network", .onOff(or: AddOn.alwaysTunnel), default: "on",
    restarts: [.controllers, .kubelet],
    help: "whether muster connects the pods; with tunnel, no route is direct",
    page: "Tasks/AddOns.md")
  package let encryption = SettingRow(
    "network.encryption", .encryptionMode, default: "auto", restarts: [.kubelet], since: "0.8.0",
    help: "whether WireGuard carries the pods' traffic; with auto, if a node has a public address",
    page: "Tasks/Encryption.md")
  package let keyGeneration = SettingRow(
    "network.key-generation", .word("a number", with: "") { $0.allSatisfy(\.isNumber) },
    restarts: [.kubelet], since: "0.8.0",
    help: "a number whose change gives each node a new key for WireGuard",
    page: "Tasks/Encryption.md")
  package let podMTU = SettingRow(
    "pod-mtu", .packetSize, restarts: [.kubelet],
    help: "the largest packet of a pod, in place of what each node finds", page: "Tasks/AddOns.md")
  package let networkPolicy = SettingRow(
    "network-policy", .onOff, default: "on", restarts: [.kubelet],
    help: "whether muster's network enforces NetworkPolicies",
    page: "Tasks/NetworkPolicy.md")
  package let podFirewall = SettingRow(
    "pod-firewall", .onOff, default: "on", restarts: [.kubelet], since: "0.8.0",
    help: "whether other machines reach pods only at published ports", page: "Tasks/Security.md")
  package let podFirewallExceptions = SettingRow(
    "pod-firewall.allow", .networks, restarts: [.kubelet], since: "0.8.0",
    help: "the networks that reach pods and ClusterIPs all the same", page: "Tasks/Security.md")
  package let podIsolation = SettingRow(
    "pod-isolation", .onOff, default: "off", restarts: [.kubelet], since: "0.8.0",
    help: "whether pods reach nothing outside the cluster; a rehearsal turns it on",
    page: "Tasks/Restore.md")
  package let podIsolationExceptions = SettingRow(
    "pod-isolation.allow", .networks, restarts: [.kubelet], since: "0.8.0",
    help: "the networks that pods reach all the same", page: "Tasks/Restore.md")
  package let cniPlugins = SettingRow(
    "cni-plugins", .archive(madeBy: "muster enable cni-plugins"), restarts: [.containerd],
    help: "the standard CNI plugins, for other networks", page: "Tasks/AddOns.md")
  package let dns = SettingRow(
    "dns", .onOff, default: "on", restarts: [.dns, .kubelet],
    help: "whether muster runs the cluster's DNS", page: "Tasks/AddOns.md")
  package let dnsZones = SettingRow(
    "dns.zones", .file, restarts: [.dns], help: "further zones for CoreDNS",
    page: "Tasks/AddOns.md")
  package let dnsClients = SettingRow(
    "dns.clients", .ranges, restarts: [.dns],
    help: "the addresses that another network plugin gives to pods", page: "Tasks/AddOns.md")
  package let storage = SettingRow(
    "hostpath-storage", .onOff, default: "on",
    help: "whether PVCs get directories on the nodes as volumes", page: "Tasks/Volumes.md")
  package let ingress = SettingRow(
    "ingress", .onOff, default: "off", help: "whether Traefik serves Ingresses",
    page: "Tasks/Ingress.md")
  package let ingressNodes = SettingRow(
    "ingress.nodes", .nodeNames, help: "the nodes that run the ingress, in place of the servers",
    page: "Tasks/Ingress.md")
  package let ingressGuard = SettingRow(
    "ingress.guard", .onOff, default: "on",
    help: "whether an Ingress is refused if its protection would have no effect",
    page: "Tasks/Ingress.md"
  )
  package let metricsServer = SettingRow(
    "metrics-server", .onOff, default: "off",
    help: "whether kubectl top and autoscalers get figures", page: "Tasks/Charts.md")

  // MARK: Certificates for Ingresses

  package let acmeEmail = SettingRow(
    "acme.email", .word("an email address", with: "@._+-") { $0.split(separator: "@").count == 2 },
    help: "the contact with which muster orders certificates for Ingresses", page: "Tasks/HTTPS.md")
  package let acmeDirectory = SettingRow(
    "acme.directory", .word("a URL with https", with: ":/._~[]%-") { $0.hasPrefix("https://") },
    help: "the ACME directory of another authority than Let's Encrypt", page: "Tasks/HTTPS.md")
  package let acmeCA = SettingRow(
    "acme.ca", .file, help: "the CA of that directory's server",
    page: "Tasks/HTTPS.md")
  package let acmeDNS = SettingRow(
    "acme.dns", .word("a DNS provider of lego", with: "-") { $0 != "manual" },
    help: "the provider for DNS-01, in place of HTTP-01", page: "Tasks/HTTPS.md")
  package let acmeCredentials = SettingRow(
    "acme.credentials", .secretFile,
    help: "lego's variables, such as that provider's token", page: "Tasks/HTTPS.md")
  package let acmeResolvers = SettingRow(
    "acme.resolvers", .hosts,
    help: "the name servers that lego asks, in place of the machine's", page: "Tasks/HTTPS.md")
  package let acmeSharedHosts = SettingRow(
    "acme.shared-hosts", .hosts,
    help: "the hosts that get certificates although several namespaces serve them",
    page: "Tasks/HTTPS.md"
  )

  // MARK: Names and addresses

  package let domain = SettingRow(
    "cluster-domain", .domain, default: "cluster.local", restarts: [.apiserver, .dns, .kubelet],
    help: "the domain of the cluster's names")
  package let apiNames = SettingRow(
    "api-names", .hosts, restarts: [.apiserver],
    help: "further names in the API servers' certificates")
  package let apiAddress = SettingRow(
    "api-address", .address, restarts: [.apiserver],
    help: "the virtual IP of the API", page: "Tasks/Access.md")
  package let loadBalancer = SettingRow(
    "load-balancer", .onOff, default: "on",
    help: "whether Services of the type LoadBalancer get addresses",
    page: "Tasks/LoadBalancers.md")
  package let pool = SettingRow(
    "load-balancer-pool", .pool, help: "the virtual IPs for Services",
    page: "Tasks/LoadBalancers.md")

  // MARK: Safety

  package let failover = SettingRow(
    "failover", .onOff, default: "on", restarts: [.kubelet],
    help: "whether traffic and pods move off a machine that is down", page: "Concepts/Failover.md")
  package let dedicatedServers = SettingRow(
    "dedicated-servers", .onOff, default: "off",
    help: "whether a taint keeps new pods off the servers", page: "Tasks/Nodes.md")
  package let probes = SettingRow(
    "probes", .onOff, default: "on", restarts: [.kubelet],
    help: "whether nodes try what a pod does, and adapt the network to it",
    page: "Reference/NetworkChecks.md")
  package let hardening = SettingRow(
    "hardening", .onOff, default: "on", restarts: [.apiserver, .kubelet],
    help: "whether Secrets are encrypted and components have stricter flags",
    page: "Concepts/SecurityModel.md")
  package let previousSecretsKey = SettingRow(
    "secrets.previous-key", .secretFile, restarts: [.apiserver],
    help: "earlier keys, with which Secrets are only read", page: "Tasks/Security.md")
  package let diskReserve = SettingRow(
    "disk-reserve", .diskReserve, default: DiskReserve.usual, restarts: [.kubelet], since: "0.8.0",
    help: "the most free space that a disk keeps before pods are evicted", page: "Tasks/Disks.md")
  package let history = SettingRow(
    "history", .archiveLimit, default: SettingType.usualArchiveLimit,
    help: "how long and how much of the changes of objects is kept", page: "Tasks/Undo.md")

  // MARK: Backups

  package let backupTarget = SettingRow(
    "backup.to", .backupTarget,
    help: "where the backups of the cluster and its volumes go", page: "Tasks/Backups.md")
  package let backupInterval = SettingRow(
    "backup.every", .backupInterval, default: "1h",
    help: "the time from one backup to the next", page: "Tasks/Backups.md")
  package let backupRetention = SettingRow(
    "backup.keep", .backupRetention, default: BackupRetention.usual,
    help: "which backups stay", page: "Tasks/Backups.md")
  package let backupCredentials = SettingRow(
    "backup.credentials", .secretFile, help: "the access key for that bucket",
    page: "Tasks/Backups.md")
  package let backupKey = SettingRow(
    "backup.key", .secretFile, help: "the key with which they are encrypted",
    page: "Tasks/Backups.md")

  // MARK: Notifications

  package let clusterName = SettingRow(
    "cluster-name",
    .word("a name of up to 40 letters, digits and . _ -", with: "._-") { $0.count <= 40 },
    since: "0.8.0", help: "the cluster's name in messages and in new kubeconfigs",
    page: "Tasks/Notifications.md")
  package let notifyURL = SettingRow(
    "notify.to", .secretURL, help: "where messages about incidents go",
    page: "Tasks/Notifications.md")
  package let pingURL = SettingRow(
    "notify.ping", .secretURL,
    help: "what muster calls each minute while the cluster works",
    page: "Tasks/Notifications.md")

  // MARK: What other commands set

  package let podRange = SettingRow(
    "pod-range", .ranges, setBy: "muster init", restarts: [.controllers, .proxy, .dns, .kubelet],
    help: "the addresses of pods")
  package let serviceRange = SettingRow(
    "service-range", .ranges, setBy: "muster init",
    restarts: [.apiserver, .controllers, .dns, .kubelet],
    help: "the addresses of Services")
  package let programs = SettingRow(
    "programs", .programs, setBy: "muster upgrade",
    help: "the binaries that nodes get from the cluster, with their digests",
    page: "Concepts/Architecture.md")
  package let pins = SettingRow(
    "pins", .text, setBy: "muster upgrade", since: "0.8.0",
    help: "the last release of muster whose pinned binaries the cluster has fetched",
    page: "Tasks/UpgradeKubernetes.md")
  package let secretsKey = SettingRow(
    "secrets.key", .secretFile, setBy: "muster kubernetes rotate-secrets-key",
    restarts: [.apiserver], help: "the key with which Secrets are written",
    page: "Tasks/Security.md")
  package let nextSecretsKey = SettingRow(
    "secrets.next-key", .secretFile, setBy: "muster kubernetes rotate-secrets-key",
    restarts: [.apiserver], help: "a new key, until all API servers have it",
    page: "Tasks/Security.md")
}

// The rows that have no single value in a `KubernetesSetup`.
extension SettingTable {
  static let flags = SettingDefinition(
    name: "COMPONENT.FLAG", syntax: .flag,
    help: "a flag of " + joinedList(Component.allCases.map(\.rawValue), "or"))
  static let mirrors = SettingDefinition(
    name: "registry.HOST", syntax: .mirrors, restarts: [.containerd],
    help: "the mirrors of that registry", page: "Tasks/Images.md")
  static let registryCAs = SettingDefinition(
    name: "registry-ca.HOST", syntax: SettingType.file.syntax.forRegistry, restarts: [.containerd],
    help: "the certificate of that registry's CA", page: "Tasks/Images.md")
  static let logins = SettingDefinition(
    name: "registry-login.HOST", syntax: SettingType.secretFile.syntax.forRegistry,
    restarts: [.containerd], help: "USER:PASSWORD for that registry",
    page: "Tasks/Images.md")
  static let images = SettingDefinition(
    name: "image.NAME", syntax: .image, restarts: [.containerd],
    help: "an image that every node has", page: "Tasks/Images.md")
  static let traefikFlags = SettingDefinition(
    name: "traefik.FLAG", syntax: SettingType.text.syntax,
    help: "an argument of the ingress", page: "Tasks/Ingress.md")
  static let versions = SettingDefinition(
    name: "version.PROGRAM",
    syntax: SettingType.word("a version or an image", with: "._/:@-") { _ in true }.syntax,
    help: "another version than muster's own choice",
    page: "Tasks/UpgradeKubernetes.md")
  static let release = SettingDefinition(
    name: "kubernetes", syntax: SettingType.text.syntax, setBy: "muster upgrade",
    help: "the releases that the nodes report")

  /// The switches that old logs have, and that muster no longer has. Each names the components that
  /// get it, since a node of the last release still follows it during an upgrade.
  package static let removed: [String: [Component]] = [
    "dns.skip-wildcards": [.kubelet], "ingress.ranks": [], "limit-pods": [.kubelet],
    "save-memory": [.apiserver], "trash-gives-way": [],
  ]

  /// The rows of the `Policy`. They need no rollout.
  package static let policy: [PolicyRow] = [
    PolicyRow(
      "voters", .number("1, 3, 5 or 7"), help: "how many nodes vote, if there are enough",
      value: { "\($0.voters)" }, change: { PolicyChanged(voters: $0) }),
    PolicyRow(
      "standbys", .number("0 to 7"), help: "how many more keep a copy of the log, ready to vote",
      value: { "\($0.standbys)" }, change: { PolicyChanged(standbys: $0) }),
    PolicyRow(
      "spread", .onOff, help: "whether votes move to failure domains that have none",
      value: { $0.spread ? "on" : "off" }, change: { PolicyChanged(spread: $0) }),
    PolicyRow(
      "suspect-after", .milliseconds("3s to 1h"),
      help: "how long a voter is unreachable before it is replaced",
      value: { formattedDuration($0.suspectDelay) },
      change: { PolicyChanged(suspectAfter: $0) }),
    PolicyRow(
      "recover-after", .milliseconds("3s to 1h"),
      help: "how long a node is back in contact before it is trusted again",
      value: { formattedDuration($0.recoverDelay) },
      change: { PolicyChanged(recoverAfter: $0) }),
    PolicyRow(
      "datastore-limit", .mebibytes("16MiB to 8GiB"),
      help: "the size above which the datastore takes no writes",
      value: { SizeText.of(mebibytes: $0.datastoreLimit) },
      change: { PolicyChanged(datastoreLimit: $0) }),
  ]
}
