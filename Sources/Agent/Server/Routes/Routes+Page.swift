// The live history page: the page of `muster timeline`, updated with new events. Routes under /ui
// change nothing except who may read the page.

import Basics
import HTTPTypes
import Hummingbird
import Membership
import NIOCore
import NodeKit
import Platform
import Projections
import Replay
import Transport
import UndoFeature

extension Routes {
  var page: [ServedRoute] {
    [
      serve(API.page) { call in
        do { return try await page(call) } catch { return PageResponse.errorPage(error) }
      },
      serve(API.pageEvents) { call in
        let node = try agent.controlPlane("show history")
        let after =
          try call.request.headers[.lastEventID].flatMap { UInt64($0) } ?? call.query.number(.after)
          ?? 0
        let history = features.lazy.compactMap { $0 as? ObjectHistory }.first
        return PageStream(agent: agent, history: history, node: node, after: after) {
          try call.check()
        }.response()
      },
      answer(API.pageLink) { _ in
        _ = try agent.controlPlane("show history")
        let secret = hex(Random.bytes(16))
        pages.withLock {
          $0.add(link: secret, cluster: agent.file.cluster, now: MonotonicClock.now())
        }
        return PageLink(
          url: "https://\(agent.settings.clusterAddress)/ui/?key=\(secret)",
          seconds: Int(PageAccess.linkLifetime.wholeSeconds),
          sessionSeconds: Int(PageAccess.sessionLifetime.wholeSeconds),
          certificate: hex(agent.identity.certificateFingerprint))
      },
    ]
  }

  /// Returns the page or a redirect to it.
  private func page(_ call: Call<Nothing>) async throws -> Response {
    if !isLocal, let key = call.query[.pageKey] { return try openSession(key, call) }
    try call.check(.reader)
    guard call.request.uri.path.hasSuffix("/") else { return PageResponse.redirect() }
    let node = try agent.controlPlane("show history")
    let applied = node.appliedState.appliedIndex
    guard applied > 0 else {
      throw APIError.noLog
    }
    let name = "\(agent.settings.name) (\(agent.settings.clusterAddress))"
    // Reading much of the log must not block the event loop.
    return try await withTaskExecutorPreference(globalConcurrentExecutor) {
      let history = EventHistory(LogSource(node.log, applied: applied, name: name))
      return PageResponse.page(
        try TimelinePage(history, option: agent.directory.option, live: "events"))
    }
  }

  /// Exchanges a link for a session. Redirects to a URL without the secret, to keep it out of the
  /// browser's history.
  private func openSession(_ key: String, _ call: Call<Nothing>) throws -> Response {
    let session = hex(Random.bytes(16))
    let isOpen = pages.withLock {
      $0.open(session: session, link: key, cluster: agent.file.cluster, now: MonotonicClock.now())
    }
    var response = PageResponse.redirect()
    if isOpen {
      response.headers[.setCookie] =
        "\(cookie)=\(session); Path=/ui/; Max-Age=\(PageAccess.sessionLifetime.wholeSeconds)"
        + "; HttpOnly; Secure; SameSite=Strict"
    } else {
      try call.check(.reader)
    }
    return response
  }

  /// The cookie's name contains the port, because browsers share cookies between ports.
  private var cookie: String { "__Secure-muster-\(agent.settings.clusterPort)" }

  /// Returns whether a browser has an open session.
  func hasSession(_ request: Request) -> Bool {
    let prefix = cookie + "="
    let cookies: [Substring] = request.headers[values: .cookie].flatMap {
      $0.split { $0 == ";" || $0 == " " }
    }
    let sessions = cookies.filter { $0.hasPrefix(prefix) }.map {
      String($0.dropFirst(prefix.count))
    }
    let cluster = agent.file.cluster
    let now = MonotonicClock.now()
    return pages.withLock { pages in
      sessions.contains { pages.admits(session: $0, cluster: cluster, now: now) }
    }
  }
}

/// Responses for browsers.
enum PageResponse {
  static func page(_ page: TimelinePage) -> Response {
    html(page.html, policy: page.policy, status: .ok)
  }

  /// Redirects to the page without the query.
  static func redirect() -> Response {
    Response(
      status: .seeOther,
      headers: [.location: "/ui/", .cacheControl: "no-store", .referrerPolicy: "no-referrer"])
  }

  /// Returns an error as a web page.
  static func errorPage(_ error: any Error) -> Response {
    let answer = AgentResponse.error(error)
    let words = APIError(describing: error).error
    let text = escaping(words, ["&": "&amp;", "<": "&lt;"])
    return html(
      "<!doctype html><html lang=\"en\"><meta charset=\"utf-8\"><title>muster</title>"
        + "<meta name=\"viewport\" content=\"width=device-width\"><h1>muster</h1>"
        + "<p>\(text)</p></html>\n", policy: "default-src 'none'", status: answer.status)
  }

  private static func html(
    _ text: String, policy: String, status: HTTPResponse.Status
  ) -> Response {
    Response(
      status: status,
      headers: [
        .contentType: "text/html; charset=utf-8", .cacheControl: "no-store",
        .contentSecurityPolicy: policy + "; frame-ancestors 'none'",
        .referrerPolicy: "no-referrer", .xContentTypeOptions: "nosniff",
      ], body: .init(byteBuffer: ByteBuffer(string: text)))
  }
}

extension HTTPField.Name {
  static let lastEventID = HTTPField.Name("last-event-id")!  // a constant that is a valid name
  static let referrerPolicy = HTTPField.Name("referrer-policy")!  // likewise
}
