import Basics
import FoundationEssentials
import Membership
import NodeKit
import Platform
package import Rules

/// muster as the last CNI plugin of its network. It holds a new pod back until its rules are in
/// force, so that its first connection works.
package struct PolicyPlugin {
  /// The argument with which the muster program acts as that plugin.
  package static let argument: String = "--as-network-plugin"
  static let name = "muster-policy"

  /// Nil for a sandbox that is no pod of Kubernetes.
  package let pod: LocalPod?
  /// What a plugin prints that changes nothing.
  package let answer: String

  /// Reads a call of the runtime.
  /// - Parameter arguments: the variable `CNI_ARGS`.
  package init(configuration: [UInt8], sandbox: String, arguments: String) throws {
    let document = try JSON.decode(JSONValue.self, configuration)
    var previous = document["prevResult"]
    previous["cniVersion"] = document["cniVersion"]
    let bytes = try JSON.encode(previous)
    let pairs = arguments.split(separator: ";").map { $0.split(separator: "=").map(String.init) }
    let result = try JSON.decode(PodAttachment.Result.self, bytes)
    pod = LocalPod(sandbox: sandbox, arguments: pairs, result)
    answer = String(decoding: bytes, as: UTF8.self)
  }

  /// Returns what a plugin prints that has failed. The kubelet then tries again.
  package static func answer(for error: any Error) -> String {
    #"{"cniVersion": "0.4.0", "code": 11, "msg": \#(quoted("\(error)"))}"#
  }

  /// Returns the program that the runtime calls. The end of a pod needs no muster.
  static func script(for directory: DataDirectory) throws -> String {
    let words = [ThisProgram.path, argument, DataDirectory.absolute(directory.path)].map(
      shellQuoted)
    return """
      #!/bin/sh
      case $CNI_COMMAND in
        ADD) exec \(words.joined(separator: " ")) ;;
        VERSION) echo '{"cniVersion": "0.4.0", "supportedVersions": ["0.4.0"]}' ;;
      esac

      """
  }
}
