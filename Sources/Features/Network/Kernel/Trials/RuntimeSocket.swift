// The numbers of the fields are those of `runtime.v1` in Kubernetes's cri-api.

import Basics
import Datastore
import DatastoreServer
import NIOCore
import Platform

/// Calls the Container Runtime Interface, as a kubelet does.
package struct RuntimeSocket: Sendable {
  private let socket: String

  package init(_ path: String) { socket = path }

  /// Sends a container the signal of its image, and kills it after a time.
  package func stopContainer(_ id: String, within grace: Duration) async throws {
    var request = ProtobufWriter()
    request.add(1, id)
    request.add(2, UInt64(grace.wholeSeconds))
    _ = try await call("StopContainer", request.bytes, timeout: grace + .seconds(30))
  }

  /// Has the runtime forget a container and its exit code. Its log stays.
  package func removeContainer(_ id: String) async throws {
    var request = ProtobufWriter()
    request.add(1, id)
    _ = try await call("RemoveContainer", request.bytes, timeout: .seconds(30))
  }

  func call(_ method: String, _ request: [UInt8], timeout: Duration) async throws -> [UInt8] {
    let client = try await GRPCClient.connect(to: .socket(path: socket))
    do {
      let answer = try await withTaskCancellationHandler {
        try await client.call(
          "/runtime.v1.RuntimeService/\(method)", request,
          timeout: .nanoseconds(timeout.wholeNanoseconds))
      } onCancel: {
        Task { await client.close() }
      }
      await client.close()
      return answer
    } catch {
      await client.close()
      guard let status = error as? GRPCStatus else { throw error }
      throw Failure(Self.withoutIDs(status.message))
    }
  }

  /// Leaves out the ids of containers, so that the same cause gives the same text.
  private static func withoutIDs(_ message: String) -> String {
    let words = message.prefix(1000).split(whereSeparator: \.isWhitespace).map { word in
      let runs = word.split { !$0.isHexDigit }.filter { $0.count >= 32 }
      return runs.reduce(String(word)) { $0.replacing($1, with: "ID") }
    }
    return escapedForDisplay(words.joined(separator: " "))
  }
}
