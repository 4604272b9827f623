import ArgumentParser
import Kubernetes
import NodeKit

struct APIServerProxy: AsyncParsableCommand, TakesAgentOptions {
  static let configuration = CommandConfiguration(
    commandName: "apiserver-proxy",
    abstract: "Run the worker's proxy on its own, for the API servers that a file lists.",
    discussion: """
      Each connection goes to a server in provider.yaml that answers; its bytes pass unchanged, \
      TLS included. The file is read again whenever it is edited, in place or by rename; while it \
      is invalid, the last valid list is used. With --kubeconfig the proxy also updates the file \
      with the list that the API servers report; otherwise it never writes it. A worker's agent \
      runs the same proxy by itself.

      Examples:

        muster apiserver-proxy --provider provider.yaml --listen 127.0.0.1:16443
      """)

  @Option(file: "The file of API servers.")
  var provider: String?
  @Option(file: "A traefik.yaml that names address and file, as MicroK8s has it.")
  var traefikConfig: String?
  @Option(
    help: ArgumentHelp("Where to listen (default: :16443, all addresses).", valueName: "addr:port"))
  var listen: String?
  @Option(
    help: ArgumentHelp(
      "How often to ask the API servers for the current list (default: 30s); 0: never.",
      valueName: "duration"),
    transform: { try DurationText.parse($0, allowingZero: true) })
  var refreshInterval: Duration?
  @Option(
    file: "Credentials for asking and checking them: authority and user of its current context.")
  var kubeconfig: String?
  @Option(
    help: ArgumentHelp(
      "How servers are checked: none, connect, tls or readyz (default).", valueName: "kind"))
  var check: String?
  @Option(help: ArgumentHelp("Seconds for a server to accept (default: 1).", valueName: "seconds"))
  var connectTimeout: Double?
  @Option(
    help: ArgumentHelp(
      "Seconds for a server's first byte, before another is tried (default: 1).",
      valueName: "seconds"))
  var firstByteTimeout: Double?
  @Option(
    help: ArgumentHelp(
      "How long connections to a removed server may go on (default: 10m).",
      valueName: "duration"),
    transform: { try DurationText.parse($0, allowingZero: true) })
  var drain: Duration?
  @Option(
    help: ArgumentHelp("Clients at one time; further ones wait (default: 8192).", valueName: "n"))
  var maxConnections: Int?
  @OptionGroup var log: AgentFlags<Self>
  static let definitions = OptionDefinition.logging

  func validate() throws {
    let timeouts = [
      ("--connect-timeout", connectTimeout), ("--first-byte-timeout", firstByteTimeout),
    ]
    for case (let name, let value?) in timeouts where !(0.01...3600).contains(value) {
      throw ValidationError("\(name) \(value): it is from 0.01 to 3600 seconds")
    }
    if let maxConnections, !(1...1_000_000).contains(maxConnections) {
      throw ValidationError("--max-connections \(maxConnections): it is from 1 to 1000000")
    }
  }

  func run() async throws {
    var proxy = StandaloneProxy()
    proxy.provider = provider
    proxy.traefikConfig = traefikConfig
    proxy.listen = listen
    proxy.kubeconfig = kubeconfig
    proxy.refreshInterval = refreshInterval
    proxy.check = check
    proxy.connectTimeout = connectTimeout.map { .seconds($0) }
    proxy.firstByteTimeout = firstByteTimeout.map { .seconds($0) }
    proxy.drainGrace = drain
    proxy.maxConnections = maxConnections
    var logging = log.given
    try logging.fill(Self.definitions, environment: environment)
    proxy.logLevel = logging.logLevel
    proxy.logFormat = logging.logFormat
    try await proxy.run()
  }
}

extension APIServerProxy: WaitsSilently {
  var waitsSilently: Bool { true }
}
