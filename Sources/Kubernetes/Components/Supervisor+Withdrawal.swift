// An API server is of use only with the datastore of its own agent. While another one is ready, it
// therefore ends before the agent does, and does not come back while the agent keeps crashing.
//
// An API server that gets SIGTERM leaves the Service `kubernetes`, finishes its requests and sends
// its clients elsewhere. It needs the datastore for that.

import Logging
import Membership
package import NodeFiles

extension Supervisor {
  /// An agent that has run for this long is not in a crash loop.
  static let steadyAfter = Duration.seconds(60)

  /// Ends the API server in an orderly way if another one is ready, and starts none for a while.
  package func withdrawAPIServer() async {
    heldUntil = now + .seconds(90)
    try? await nextRound()
  }

  /// Lets the API server start again.
  package func resumeAPIServer() {
    heldUntil = .zero
    wake()
  }

  /// Ends the rounds, and withdraws the API server. The other components go on.
  package func endWithAgent() async {
    await end()
    guard let process = states[.apiserver]?.process, process.ending() == nil,
      await host.hasOtherReadyAPIServer()
    else { return }
    logger.info("the API server withdraws")
    await process.stop()
  }

  /// Kills an API server that has outlived its agent, if another one is ready. Its clients then
  /// connect anew, and it cannot put itself back into the Service before it serves. This must be
  /// called before the datastore accepts clients.
  package static func endOrphanedAPIServer(_ directory: DataDirectory, host: any ComponentHost)
    async
  {
    guard directory.exists(directory.components),
      let process = ComponentLauncher(directory).running().first(where: {
        $0.component == .apiserver
      }),
      await host.hasOtherReadyAPIServer()
    else { return }
    await process.stop(isOrderly: false)
  }

  /// Counts this start of the agent. If the last one did not last, the API server waits.
  func noteStart() {
    if let count = records.unsteadyStarts { heldUntil = now + .seconds(min(15 * count, 30)) }
    (records.unsteadyStarts, began) = ((records.unsteadyStarts ?? 0) + 1, now)
    try? saveRecords()
  }

  /// Stops the API server if it is to stay away.
  /// - Returns: whether it is.
  func holdAPIServer(_ state: ComponentState) async -> Bool {
    // With a full disk it would go on saying that it is ready, and refuse every write.
    let isBroken = await host.isDatastoreBroken()
    state.isHeld = isBroken || now < heldUntil ? await host.hasOtherReadyAPIServer() : false
    guard state.isHeld else { return false }
    if state.process != nil { logger.info("the API server withdraws") }
    await stop(state, isOrderly: !isBroken)
    let text = "it is stopped while the datastore here has failed or has a full disk"
    state.obstacle = isBroken ? ComponentProblem(text: text, fix: "muster doctor") : nil
    return true
  }

  /// Restarts an API server that has outlived its agent, and stays unready although the datastore
  /// serves. After a long outage it looks for the datastore only every two minutes.
  func restartIfOrphaned(_ state: ComponentState, _ answer: RestartPolicy.Answer) async {
    if answer == .ready { state.isOrphan = false }
    guard state.isOrphan, answer == .unready, now - began >= .seconds(4), await host.isAvailable()
    else { return }
    logger.info("the API server has not found the datastore again, and is restarted")
    await stop(state, isOrderly: false)
  }
}
