import Basics
import FakeKubernetes
import Fakes
import FoundationEssentials
import Membership
import Platform
import Testing

@testable import Rules

/// `record-release` has a release order a certificate, and records the objects as site.json.
@Suite("The site of an earlier release") struct ReleasedSiteTests {
  private struct RecordedList: Decodable { var items: [JSONValue] }

  private static let releases = URL(filePath: #filePath).deletingLastPathComponent()
    .appending(path: "../../../../Fixtures/releases")

  private func recorded<Object: APIObject>(_ kind: String, by release: String) throws -> Object {
    let data = try Data(contentsOf: Self.releases.appending(path: "\(release)/site.json"))
    let list = try JSONDecoder().decode(RecordedList.self, from: data)
    let item = try #require(list.items.first { $0["kind"].text == kind })
    return try JSONDecoder().decode(Object.self, from: JSONEncoder().encode(item))
  }

  @Test(
    "Its certificate stays until it is due, and is then renewed",
    arguments: ["0.5.0", "0.6.0", "0.7.0", "0.8.0"])
  func certificate(release: String) async throws {
    let secret: KeySecret = try recorded("Secret", by: release)
    let issued = try #require(DeliveredCertificate(secret), "muster does not know it as its own")
    let bench = try ControllerBench(.certificates)
    bench.host.state.settings["acme.directory"] = issued.directory
    bench.api.remove(Ingress.self, "shop/shop")
    try bench.api.put(secret)
    try bench.api.put(recorded("Ingress", by: release) as Ingress)
    try bench.api.put(recorded("ConfigMap", by: release) as ConfigMap)
    bench.clock.setWall(to: issued.start + .seconds(86_400))
    bench.start()
    try await bench.wait(for: "the first pass") {
      bench.api[Service.self, "kube-system/muster-acme"] != nil
    }
    try await bench.settle()
    #expect(bench.orders.isEmpty)

    bench.clock.setWall(to: issued.renewal)
    try await bench.settle()
    try await bench.wait(for: "the renewal") { !bench.orders.isEmpty }
    #expect(bench.orders.map(\.names) == [["site.example.org"]])
  }

  @Test("Its order still counts for the authority's limits", arguments: ["0.5.0", "0.6.0"])
  func order(release: String) throws {
    let stored: ConfigMap = try recorded("ConfigMap", by: release)
    let delivered = try #require(
      stored.data["delivered"].flatMap { Int64($0) }.map(Timestamp.init(seconds:)))
    let record = OrderRecord(stored.data, at: delivered)
    #expect(record.name == stored.metadata.name)
    #expect(record.attempts == [.init(time: delivered, cost: .certificate)])
  }
}
