import ArgumentParser
import Basics
import Membership
import NodeKit
import Platform
import Projections

struct HealthCommand: AsyncParsableCommand, ReportsFaultTolerance {
  static let configuration = CommandConfiguration(
    commandName: "health",
    abstract: "Check that the cluster is healthy, one condition after another.",
    discussion: """
      Checks the servers first: they answer, take writes, are up to date, and agree on the history \
      and the time, and their disks have room. Then the workers, and Kubernetes with its pods, \
      DNS and backups. It prints a line for each check.

      Exits with 0 if all hold, else with 1. With --wait it waits for each, and exits with 7 after \
      --timeout.

      Examples:

        muster health
        muster health --wait --timeout 2m
      """)

  @OptionGroup var agent: LocalAgent
  @OptionGroup var output: OutputOptions
  @Flag(name: [.long, .customShort("w")], help: "Wait until all of it holds.")
  var wait = false
  @Option(
    name: [.long, .customShort("t")], duration: "How long --wait may take; then exit code 7.")
  var timeout: Duration = .seconds(60)

  func run() async throws {
    let deadline = Deadline(after: timeout)
    var report = HealthPrinter(isSpoken: output.format == .pretty)
    while true {
      let health = try await currentHealth()
      let isLast = !wait || health.isGood || deadline.hasPassed
      report.show(health, isLast: isLast)
      guard isLast else {
        try await Task.sleep(for: .milliseconds(300))
        continue
      }
      if output.format != .pretty {
        Terminal.out(try health.rendered(yaml: output.format == .yaml))
      }
      if health.isGood { return }
      guard wait else { throw ExitCode.failure }
      let pending = health.assertions.filter { !$0.holds }.map(\.what)
      throw Failure("timed out waiting for \(pending.joined(separator: "; for "))", .timedOut)
    }
  }

  /// Returns the present health. An agent that is not running or still starting is an answer too.
  private func currentHealth() async throws -> Health {
    do {
      return try await agent.client.call(API.health, timeout: .seconds(15))
    } catch let error as NotRunning {
      return Health(noAgent: error.line)
    } catch let error as APIError where wait && error.exitCode.mayPass {
      return Health(noAgent: error.error)
    } catch let failure as Failure where wait && failure.exitCode == .timedOut {
      return Health(noAgent: "it did not answer within 15 s")
    }
  }

  /// Prints each line once, when its condition holds. On a terminal it also shows the condition
  /// being waited for, as it changes.
  private struct HealthPrinter {
    let isSpoken: Bool
    let screen = Terminal.screen
    var printed = 0
    var isOpen = false

    mutating func show(_ health: Health, isLast: Bool) {
      guard isSpoken else { return }
      let lines = health.assertions
      if isOpen { Terminal.out("\r\u{1b}[2K") }
      isOpen = false
      while printed < lines.count, isLast || lines[printed].holds {
        Terminal.out(lines[printed].line(on: screen) + "\n")
        printed += 1
      }
      if isLast {
        return Terminal.out(screen.marked(health.verdict, health.isGood ? .good : .failed) + "\n")
      }
      // A condition that held before may fail now.
      if let open = lines.first(where: { !$0.holds }), let width = screen.width {
        // Only one row of the terminal can be erased.
        Terminal.out(open.progressLine.shortened(to: width - 1))
        isOpen = true
      }
    }
  }
}
