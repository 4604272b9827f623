// A headless browser, controlled by the DevTools protocol over two pipes, so it opens no port.

import Foundation
import Testing

final class Browser {
  /// The path of Chromium, or nil if it is not installed.
  static let executable: String? = ["chromium", "chromium-headless-shell", "google-chrome"].lazy
    .map { "/usr/bin/" + $0 }.first { FileManager.default.isExecutableFile(atPath: $0) }

  struct BrowserError: Error, CustomStringConvertible {
    var description: String
  }

  private let process = Process()
  private let commands: FileHandle
  private let answers: FileHandle
  private var unread = Data()
  private var session: String?
  private var number = 0
  /// Exceptions, console messages, dialogs and violations of the page's security policy.
  var problems: [String] = []
  /// The URLs that pages requested.
  private(set) var requests: [String] = []

  /// Starts the browser with a new profile in `directory`.
  init(in directory: URL) throws {
    let executable = try #require(Self.executable)
    let profile = directory.appendingPathComponent("browser-\(UUID().uuidString)").path
    try FileManager.default.createDirectory(atPath: profile, withIntermediateDirectories: true)
    let commandPipe = profile + "/commands"
    let answerPipe = profile + "/answers"
    try #require(mkfifo(commandPipe, 0o600) == 0 && mkfifo(answerPipe, 0o600) == 0)
    process.executableURL = URL(fileURLWithPath: "/bin/sh")
    // The browser reads commands from descriptor 3, and writes answers to descriptor 4.
    process.arguments = [
      "-c", "exec 3<'\(commandPipe)' 4>'\(answerPipe)'; exec \"$@\"", "sh", executable,
      "--headless", "--no-sandbox", "--disable-gpu", "--no-first-run", "--remote-debugging-pipe",
      "--ignore-certificate-errors", "--user-data-dir=\(profile)", "--disable-dev-shm-usage",
      "--disable-background-networking",
    ]
    process.environment = ["PATH": "/usr/bin:/bin", "HOME": profile]
    process.standardOutput = FileHandle.nullDevice
    process.standardError = FileHandle.nullDevice
    process.standardInput = FileHandle.nullDevice
    try process.run()
    commands = try Self.open(commandPipe, O_WRONLY)
    answers = try Self.open(answerPipe, O_RDONLY)
    let target = try call("Target.createTarget", ["url": "about:blank"])["targetId"] as? String
    let attached = try call("Target.attachToTarget", ["targetId": target ?? "", "flatten": true])
    session = attached["sessionId"] as? String
    for domain in ["Page", "Runtime", "Log", "Network"] { _ = try call(domain + ".enable") }
  }

  private static func open(_ path: String, _ mode: Int32) throws -> FileHandle {
    let descriptor = Foundation.open(path, mode | O_CLOEXEC)
    try #require(descriptor >= 0)
    return FileHandle(fileDescriptor: descriptor, closeOnDealloc: true)
  }

  func end() {
    session = nil
    _ = try? call("Browser.close")
    if process.isRunning { kill(process.processIdentifier, SIGKILL) }
    process.waitUntilExit()
  }

  // MARK: The protocol

  @discardableResult
  func call(_ method: String, _ parameters: [String: Any] = [:]) throws -> [String: Any] {
    number += 1
    var message: [String: Any] = ["id": number, "method": method, "params": parameters]
    message["sessionId"] = session
    try commands.write(contentsOf: JSONSerialization.data(withJSONObject: message) + Data([0]))
    while true {
      let answer = try nextMessage()
      guard answer["id"] as? Int == number else {
        recordEvent(answer)
        continue
      }
      if let error = answer["error"] { throw BrowserError(description: "\(method): \(error)") }
      return answer["result"] as? [String: Any] ?? [:]
    }
  }

  private func nextMessage() throws -> [String: Any] {
    while true {
      if let end = unread.firstIndex(of: 0) {
        let message = Data(unread[unread.startIndex..<end])
        unread = Data(unread[(end + 1)...])
        return try JSONSerialization.jsonObject(with: message) as? [String: Any] ?? [:]
      }
      let more = answers.availableData
      guard !more.isEmpty else { throw BrowserError(description: "the browser ended") }
      unread += more
    }
  }

  private func recordEvent(_ event: [String: Any]) {
    let parameters = event["params"] as? [String: Any] ?? [:]
    switch event["method"] as? String {
    case "Runtime.exceptionThrown", "Log.entryAdded", "Runtime.consoleAPICalled":
      problems.append("\(parameters)")
    case "Network.requestWillBeSent":
      let request = parameters["request"] as? [String: Any]
      requests.append(request?["url"] as? String ?? "")
    case "Page.javascriptDialogOpening": problems.append("a dialog: \(parameters)")
    default: break
    }
  }

  // MARK: User actions

  func open(_ url: String) async throws {
    try call("Page.navigate", ["url": url])
    try await eventually("the page is loaded") {
      try evaluate("document.readyState + (typeof story)") == "completeobject"
    }
  }

  /// Opens a URL in a new tab.
  func openInNewTab(_ url: String) throws {
    let own = session
    session = nil
    defer { session = own }
    try call("Target.createTarget", ["url": url])
  }

  /// Returns the value of a JavaScript expression on the page, as text.
  func evaluate(_ expression: String) throws -> String {
    let answer = try call(
      "Runtime.evaluate", ["expression": "String(\(expression))", "returnByValue": true])
    if let problem = answer["exceptionDetails"] { return "\(problem)" }
    return (answer["result"] as? [String: Any])?["value"] as? String ?? ""
  }

  /// Presses and releases a key.
  func press(_ key: String, code: Int) throws {
    for kind in ["keyDown", "keyUp"] {
      try call(
        "Input.dispatchKeyEvent",
        ["type": kind, "key": key, "code": key, "windowsVirtualKeyCode": code])
    }
  }
}
