import Basics
import CLinux
import Glibc
import Membership
import NIOCore
import NIOPosix
import NodeKit
import Platform

/// The kubeconfig of a control-plane node names that node's API server. While that starts or is
/// stopped, the node's proxy leads to the others.
struct KubeconfigByProxy {
  private let text: String

  /// Returns nil unless the kubeconfig's server is down and the proxy is up.
  init?(insteadOf kubeconfig: String, in directory: DataDirectory) async throws {
    guard let server = Self.server(in: kubeconfig), let own = Address(server),
      await !Self.listens(own), let port = try NodeFile.load(directory)?.apiserverPort,
      port != Int(own.port), let proxy = Address("127.0.0.1:\(port)"), await Self.listens(proxy)
    else { return nil }
    // The servers' certificates do not contain every address of a proxy.
    text = kubeconfig.replacing(
      "server: https://\(server)", with: "server: https://\(proxy)\n    tls-server-name: kubernetes"
    )
  }

  /// Returns the host and port of a kubeconfig's server.
  static func server(in kubeconfig: String) -> String? {
    let start = "server: https://"
    let lines = kubeconfig.split(whereSeparator: \.isNewline).map { $0.drop { $0 == " " } }
    return lines.first { $0.hasPrefix(start) }.map { String($0.dropFirst(start.count)) }
  }

  /// Puts it into memory, where it lasts as long as this process and the program that replaces it.
  /// - Returns: its path.
  func publish() throws -> String {
    let descriptor = clinux_memory_file("kubeconfig")
    guard descriptor >= 0, fchmod(descriptor, 0o600) == 0, fcntl(descriptor, F_SETFD, 0) == 0,
      FileSystem.write(Array(text.utf8), to: descriptor)
    else { throw Failure.system("make", "a kubeconfig for the proxy") }
    return "/proc/\(getpid())/fd/\(descriptor)"
  }

  /// Returns whether something accepts connections at an address.
  static func listens(_ address: Address) async -> Bool {
    let bootstrap = ClientBootstrap(group: .singletonMultiThreadedEventLoopGroup)
      .connectTimeout(.seconds(1))
    do {
      let channel = try await bootstrap.connect(host: "\(address.host)", port: Int(address.port))
        .get()
      channel.close(promise: nil)
      return true
    } catch {
      return false
    }
  }
}
