import Basics
import FakeKubernetes
import Fakes
import Foundation
import Membership
import NIOPosix
import NodeKit
import Platform
import Rules
import Testing

@testable import Kubernetes

@Suite struct ClientTests {
  private let api = FakeAPIServer()
  private let clock = FakeClock(isWallStopped: true)
  private var client: KubernetesClient { KubernetesClient(api) }

  @Test("An update keeps the fields that muster does not know, even beside its last own field")
  func unknownFields() async throws {
    try api.put(Node(named: "n1"), with: #"{"spec": {"unschedulable": true, "providerID": "p"}}"#)
    try await client.update(Node.self, named: "n1") { $0.spec.unschedulable = false }
    #expect(
      api.json(of: Node.self, "n1")["spec"] == JSONValue(fields: ["providerID": .string("p")]))
  }

  @Test("No write takes effect on an object that has changed since it was read")
  func preconditions() async throws {
    try api.put(Pod(named: "web", in: "shop"))
    let old = try #require(api[Pod.self, "shop/web"])
    try api.put(Pod(named: "web", in: "shop"))
    let verbs: [ObjectWrite.Verb] = [
      .update(from: old), .updateStatus(from: old), .delete, .deleteByForce, .evict,
      .requireUnchanged,
    ]
    for verb in verbs { #expect(try await client.perform(ObjectWrite(verb, old)) == .outdated) }
  }

  @Test("The warnings of an answer become one line of plain text")
  func warnings() {
    let headers = [#"299 - "pods in \"shop\" violate it""#, #"299 - "web: hostPort""#]
    #expect(
      RefusedRequest(warnings: headers).description == "pods in shop violate it; web: hostPort")
  }

  @Test("A name stays one part of the path, and a selector one value")
  func quoting() {
    let request = ObjectRequest(kind: EndpointSlice.kind, namespace: "a/b", name: "c?d")
    #expect(request.target == "/apis/discovery.k8s.io/v1/namespaces/a%2fb/endpointslices/c%3fd")
    let list = ObjectRequest(listing: Pod.on(node: "a&b").erased)
    #expect(list.target == "/api/v1/pods?fieldSelector=spec.nodeName%3da%26b")
  }

  @Test("A list of several pages is read whole")
  func pages() async throws {
    for number in 0..<250 { try api.put(Secret(named: "s\(number)", in: "shop")) }
    #expect(Set(try await client.list(Secret.all).map(\.fullName)).count == 250)
    var page: String?
    repeat { page = try await client.rewriteSecrets(page: page) } while page != nil
    #expect(Set(api.writes).count == 250)
  }

  @Test("A list is unknown before it is read and while its watch fails, and never just empty")
  func unknown() async throws {
    let cache = ObjectCache(client, clock: clock)
    let signal = VersionSignal()
    defer { cache.subscribe(signal, to: []) }
    api.set(.delay, for: "list")
    cache.subscribe(signal, to: [Node.all.erased])
    try await clock.wait(for: "the request") { api.requests == ["list nodes"] }
    #expect(cache.lastKnown[Node.all] == nil)

    api.set(nil, for: "list")
    try await clock.wait(for: "the empty list") { cache.current[Node.all]?.names == [] }
    try api.put(Node(named: "n1"))
    try await clock.wait(for: "the event") { cache.current[Node.all]?.names == ["n1"] }

    api.set(.unreachable, for: "")
    try await clock.wait(for: "the failure") { cache.current[Node.all] == nil }
    api.remove(Node.self, "n1")
    #expect(cache.lastKnown[Node.all]?.names == ["n1"])
    api.set(nil, for: "")
    try await clock.wait(for: "the missed deletion") { cache.current[Node.all]?.names == [] }
  }

  @Test("Subscribers share one watch, which ends with the last of them")
  func sharing() async throws {
    let cache = ObjectCache(client, clock: clock)
    let signals = [VersionSignal(), VersionSignal()]
    for signal in signals { cache.subscribe(signal, to: [Node.all.erased]) }
    try await clock.wait(for: "the watch") { api.openWatches == 1 }
    cache.subscribe(signals[0], to: [])
    try api.put(Node(named: "n1"))
    try await clock.wait(for: "the event") { cache.current[Node.all]?.names == ["n1"] }
    cache.subscribe(signals[1], to: [])
    try await clock.wait(for: "the end of the watch") { api.openWatches == 0 }
    #expect(api.requests == ["list nodes", "watch nodes"])
  }

  @Test("Connection and key last until the server goes, the key is rejected, or the CA changes")
  func lasting() throws {
    let directory = DataDirectory(FileManager.default.temporaryDirectory.path + "/\(UUID())")
    defer { try? directory.removeTree(directory.path) }
    _ = try KubernetesFiles(directory).ca()
    let credentials = APICredentials(of: .administrator, in: directory)
    let connection = APIConnection(credentials, group: MultiThreadedEventLoopGroup.singleton)
    let servers = ["127.0.0.1:6443", "127.0.0.2:6443"].compactMap { Address($0) }

    let first = try connection.session(toOneOf: servers)
    #expect(try connection.session(toOneOf: servers.reversed()) === first)
    let moved = try connection.session(toOneOf: [servers[1]])
    #expect(moved.server == servers[1] && moved.identity == first.identity)
    credentials.discard(first.identity)
    let renewed = try connection.session(toOneOf: servers)
    #expect(renewed.identity != first.identity)
    try KubernetesFiles(directory).remove()
    _ = try KubernetesFiles(directory).ca()
    #expect(try connection.session(toOneOf: servers).identity != renewed.identity)
  }

  @Test("Objects that are too large for one page come in smaller pages")
  func largeObjects() async throws {
    for number in 0..<30 { try api.put(Secret(named: "s\(number)", in: "shop")) }
    api.largestAnswer.replace(by: 500)
    #expect(try await client.list(Secret.all).count == 30)
  }

  @Test("JSON of any depth is read, and written back as it was", arguments: [1, 250, 300, 5000])
  func depth(_ levels: Int) throws {
    let deep =
      String(repeating: #"{"\"]":["#, count: levels) + #""a \\""#
      + String(repeating: "]}", count: levels)
    let text = #"{"deep":\#(deep),"name":"x"}"#
    let value = try JSONText(ArraySlice(text.utf8)).decode(JSONValue.self)
    #expect(value["name"] == "x")
    #expect(try JSONText(encoding: value).bytes.elementsEqual(text.utf8))
  }

  @Test("A list that is cut off is never taken for a shorter one")
  func cutOff() throws {
    let item = #"{"metadata":{"name":"a","resourceVersion":"1"}}"#
    let whole = Array(#"{"metadata":{"resourceVersion":"1"},"items":[\#(item),\#(item)]}"#.utf8)
    #expect(try KubernetesClient.Page<Pod>(answer: whole).objects.count == 2)
    for end in whole.indices {
      #expect(throws: Failure.self) { try KubernetesClient.Page<Pod>(answer: Array(whole[..<end])) }
    }
  }
}
