import Fakes
import Kubernetes
import Platform
import Rules

@testable import Agent

/// The watch of the Node n1. Each reading is a call on a `FakeMachine`, and asks for another one.
final class FakeWatch: WatchedObjects {
  private let machine: FakeMachine
  private let subscriber = Shared<VersionSignal?>(nil)
  private let lastError = Shared<(any Error)?>(nil)

  init(on machine: FakeMachine) { self.machine = machine }

  var current: CachedObjects {
    subscriber.value?.raise()
    var objects = CachedObjects()
    do {
      try machine.request("watch")
      objects[Node.named("n1")] = ObjectList([Node(named: "n1")])
      lastError.replace(by: nil)
    } catch let failure as Failure where failure.message == FakeMachine.words {
      lastError.replace(by: RefusedRequest(status: 403, words: failure.message))
    } catch {
      lastError.replace(by: error)
    }
    return objects
  }

  func failure(of queries: Set<AnyObjectQuery>) -> (any Error)? { lastError.value }

  func subscribe(_ signal: VersionSignal, to queries: Set<AnyObjectQuery>) {
    subscriber.replace(by: queries.isEmpty ? nil : signal)
  }
}
