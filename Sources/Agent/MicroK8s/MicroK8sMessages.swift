// The messages between `microk8s join ... --worker` and a control-plane node, with MicroK8s's field
// names, types and texts.

package import Basics
import FoundationEssentials
package import Membership
import Replay

/// An error for MicroK8s's client, which prints `Connection failed. TEXT (CODE).`
package struct MicroK8sRefusal: Error, Equatable {
  /// The HTTP status code.
  package var code: Int
  package var text: String

  package init(_ code: Int, _ text: String) {
    self.code = code
    self.text = text
  }

  /// The secret is unknown or used up. The text is the same for both.
  package static let invalidToken = MicroK8sRefusal(500, "Invalid token")
  package static let unknownPath = MicroK8sRefusal(404, "Not found")

  /// Returns the error for a refused join. There is no muster on the joining machine, so the texts
  /// suggest only changes to that machine, and requests to the cluster's operator.
  package static func refusedJoin(
    code: String, message: String, of request: MicroK8sJoinRequest, from source: Host
  ) -> MicroK8sRefusal {
    let removal = "have the cluster's operator run muster remove-node"
    switch code {
    // MicroK8s has exactly these two words here; the texts below are for people.
    case "token-unknown": return .invalidToken
    case "name-taken":
      return MicroK8sRefusal(
        500,
        "the name \(request.name) belongs to a member of this cluster. Give this machine another "
          + "host name. If the member is this machine or is gone: \(removal) \(request.name), and "
          + "join again")
    case "name-invalid":
      var reason = ""
      do { try NodeName.validate(request.name) } catch { reason = ": \(error)" }
      return MicroK8sRefusal(
        500,
        "the host name \(quoted(request.name)) cannot be a node's name\(reason). Give this machine "
          + "another one (hostnamectl set-hostname) and join again")
    case "address-taken":
      return MicroK8sRefusal(
        500,
        "the address \(source) with port \(request.port) belongs to a member of this cluster. If "
          + "the member is this machine or is gone: \(removal) \(source), and join again")
    case "record-invalid":
      return MicroK8sRefusal(
        500,
        "this machine connects from \(source), where other nodes could not reach it. Join from "
          + "another address of this machine")
    default:
      return MicroK8sRefusal(500, (code.hasPrefix("token-") ? "invalid token: " : "") + message)
    }
  }

  /// The error as JSON.
  package var document: JSONValue {
    .object([("error", .string(text.prefix(1).uppercased() + text.dropFirst()))])
  }
}

/// The body of `POST /cluster/api/v2.0/join`.
package struct MicroK8sJoinRequest: Equatable {
  package var token: String
  /// The joining machine's host name in lower case.
  package var name: String
  /// The port of MicroK8s's cluster agent on the joining machine.
  package var port: UInt16
  /// Whether the machine joins as a worker, not as a control-plane node.
  package var isWorker: Bool

  private struct Body: Decodable {
    var token: String
    var hostname: String
    var port: String
    var worker: WorkerValue?
  }

  /// The value `"as-worker"`, `"as-master"`, true, false or null, depending on the client's
  /// version.
  private struct WorkerValue: Decodable {
    let isWorker: Bool

    init(from decoder: any Decoder) throws {
      let value = try decoder.singleValueContainer()
      isWorker = try (try? value.decode(Bool.self)) ?? (value.decode(String.self) == "as-worker")
    }
  }

  /// Parses a request.
  /// - Throws: `MicroK8sRefusal` 400 with the name of a field that is missing or has the wrong
  ///   type.
  package init(body: [UInt8]) throws(MicroK8sRefusal) {
    let body = try MicroK8sBody.decode(Body.self, body)
    token = body.token
    name = body.hostname.lowercased()
    guard !name.isEmpty else { throw MicroK8sRefusal(400, "the request has no hostname") }
    guard let port = UInt16(body.port), port > 0 else {
      throw MicroK8sRefusal(400, "the port of the cluster agent is not a port: it is 1 to 65535")
    }
    self.port = port
    isWorker = body.worker?.isWorker ?? false
  }
}

/// The body of `POST /cluster/api/v1.0/sign-cert`.
package struct MicroK8sSigningRequest: Equatable {
  /// The secret of the invitation with which the node joined.
  package var secret: String
  package var use: CertificateUse
  /// The certificate signing request as PEM.
  package var certificateRequest: String

  private struct Body: Decodable {
    var token: String
    var request: String
  }

  /// Parses a request, whose token is the secret with the suffix `-kubelet` or `-proxy`.
  /// - Throws: `MicroK8sRefusal` 400 for an invalid body, and 500 for a token without suffix.
  package init(body: [UInt8]) throws(MicroK8sRefusal) {
    let body = try MicroK8sBody.decode(Body.self, body)
    guard
      let use = CertificateUse.allCases.first(where: { body.token.hasSuffix("-" + $0.rawValue) })
    else { throw .invalidToken }
    secret = String(body.token.dropLast(use.rawValue.count + 1))
    self.use = use
    certificateRequest = body.request
  }
}

private enum MicroK8sBody {
  static func decode<Body: Decodable>(
    _ type: Body.Type, _ bytes: [UInt8]
  ) throws(MicroK8sRefusal) -> Body {
    do {
      return try JSONDecoder().decode(type, from: Data(bytes))
    } catch DecodingError.keyNotFound(let key, _) {
      throw MicroK8sRefusal(400, "the request has no \(key.stringValue)")
    } catch DecodingError.typeMismatch(_, let context), DecodingError.valueNotFound(_, let context)
    {
      let field = context.codingPath.last.map { "the request's \($0.stringValue)" } ?? "the request"
      throw MicroK8sRefusal(400, "\(field) is of another type than expected")
    } catch {
      throw MicroK8sRefusal(400, "the request is not JSON")
    }
  }
}

/// The reply to a join, with which the worker configures itself. Some fields have no meaning in
/// muster, but MicroK8s's client needs them: it fails without `ca_key: null`, and stores the
/// callback token.
package struct MicroK8sJoinReply: Equatable {
  /// The certificate of the Kubernetes CA as PEM.
  package var ca: String
  /// A random token that grants nothing. In MicroK8s all nodes have the same one, and its owner can
  /// change each of them.
  package var callbackToken: String
  package var apiserverPort: UInt16
  /// The arguments of the worker's kubelet, one per line.
  package var kubeletArguments: String
  /// The address from which the worker connects.
  package var address: Host
  /// The hosts of the API servers.
  package var controlPlane: [String]

  package init(
    ca: String, callbackToken: String, apiserverPort: UInt16, kubeletArguments: String,
    address: Host, controlPlane: [String]
  ) {
    self.ca = ca
    self.callbackToken = callbackToken
    self.apiserverPort = apiserverPort
    self.kubeletArguments = kubeletArguments
    self.address = address
    self.controlPlane = controlPlane
  }

  /// The reply as JSON.
  package var document: JSONValue {
    let arguments = kubeletArguments.hasSuffix("\n") ? kubeletArguments : kubeletArguments + "\n"
    return .object([
      ("ca", .string(ca)), ("callback_token", .string(callbackToken)),
      ("apiport", .string("\(apiserverPort)")), ("api_authz_mode", .string("Node,RBAC")),
      // The client appends more lines.
      ("kubelet_args", .string(arguments)), ("hostname_override", .string(address.description)),
      ("service_account_key", .string("")), ("ca_key", .null),
      ("control_plane_nodes", .strings(controlPlane)),
    ])
  }

  /// The default arguments for MicroK8s's kubelet. `DATA_DIR/args/kubelet` replaces them.
  package static let kubeletArguments = """
    --kubeconfig=${SNAP_DATA}/credentials/kubelet.config
    --cert-dir=${SNAP_DATA}/certs
    --client-ca-file=${SNAP_DATA}/certs/ca.remote.crt
    --root-dir=${SNAP_COMMON}/var/lib/kubelet
    --container-runtime-endpoint=${SNAP_COMMON}/run/containerd.sock
    --anonymous-auth=false
    --authentication-token-webhook=true
    --fail-swap-on=false
    --eviction-hard="memory.available<100Mi,nodefs.available<1Gi,imagefs.available<1Gi"
    --read-only-port=0

    """
}
