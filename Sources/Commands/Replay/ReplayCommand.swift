import ArgumentParser
import Basics
import Membership
import NodeKit
import Replay

struct ReplayCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "replay",
    abstract: "Rebuild the state from the log and compare it with the agent's.",
    discussion: """
      Recomputes every hash, and decodes and applies every event. The result is compared with a \
      running agent's state at the same index, and with the states that the log stores.

      Examples:

        muster replay --file cluster.muster
      """)

  @OptionGroup var origin: HistoryOrigin
  @OptionGroup var output: OutputOptions

  func run() async throws {
    let reader = try await origin.open()
    let live = await digests(reader)
    let start = ContinuousClock.now
    // The agent may have applied more events since the log was opened.
    let history = reader.refreshed(applied: max(reader.history.head, live?.index ?? 0))
    var rebuilt = try Rebuild(history, through: live?.index)
    let seconds = max(start.duration(to: .now), .nanoseconds(1)) / .seconds(1)
    if let live { rebuilt.compare(with: live.digests) }
    let rate = Int(Double(rebuilt.events) / seconds)
    var text = "replayed \(rebuilt.events) events (\(rebuilt.first)..\(rebuilt.last)) in "
    text += "\(Int(seconds * 1000)) ms, \(rate) a second\n"
    text += "hash \(rebuilt.hash)\n"
    text += rebuilt.digests.entries.map { "digest \($0.digest.prefix(16))  \($0.name)\n" }.joined()
    if rebuilt.storedStates > 0 {
      text += "stored states met: \(rebuilt.storedStates)\n"
    }
    if let words = rebuilt.unreadable { text += words + "\n" }
    if let difference = rebuilt.difference {
      text += "DIFFERENT: \(difference)\n"
    } else if live != nil {
      text += "identical with the agent's state at index \(rebuilt.last)\n"
    } else {
      text += "no agent of this version to compare with\n"
    }
    output.print(text, rebuilt.document)
    if rebuilt.difference != nil { throw ExitCode(.damaged) }
  }

  private func digests(_ reader: HistoryReader) async -> DigestsAnswer? {
    guard reader.position != nil else { return nil }
    do {
      let live = try await origin.agent.client.call(API.digests, timeout: .seconds(10))
      return live.isComparable ? live : nil
    } catch {
      Terminal.note("warning: the agent's state is not compared: \(error)")
      return nil
    }
  }
}
