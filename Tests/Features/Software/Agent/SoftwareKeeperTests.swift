import Basics
import FeatureKit
import Membership
import Platform
import Projections
import Testing

@testable import SoftwareFeature

@Suite(.timeLimit(.minutes(5)))
struct SoftwareKeeperTests {
  private let importer = FakeImporter()

  @Test("Only a lasting failure to import the pause image is reported")
  func pauseImage() async throws {
    importer.isBroken.replace(by: true)
    let bench = KeeperBench([LocalImageKeeper(components: FakeComponents(importer: importer))])
    await bench.pass(.seconds(29))
    #expect(bench.alerts.isEmpty)
    await bench.pass(.seconds(2))
    #expect(bench.alerts == ["on n1, the pause image cannot be imported: no answer"])
    importer.isBroken.replace(by: false)
    await bench.pass(.seconds(10))
    #expect(bench.alerts.isEmpty)
  }

  @Test("An archive is imported once it stops changing, and a damaged one only once a minute")
  func archives() async throws {
    let bench = KeeperBench([LocalImageKeeper(components: FakeComponents(importer: importer))])
    await bench.pass(.seconds(2))
    for mark in ["part", "more", "damaged"] {
      importer.archives.replace(by: ["a.tar": mark])
      await bench.pass(.seconds(2))
    }
    await bench.pass(.seconds(90))
    #expect(bench.alerts == ["on n1, images/a.tar cannot be imported: no archive"])
    importer.archives.replace(by: ["a.tar": "whole"])
    await bench.pass(.seconds(10))
    #expect(importer.waiting.isEmpty)
    #expect(importer.attempts.value == ["damaged", "damaged", "whole"])
    #expect(bench.alerts.isEmpty)
  }

  @Test("A node without the log's programs has an alert, and begins once it has fetched them")
  func programs() async {
    let log = TestLog()
    let isSourceUp = Shared(false)
    let begun = Shared<[String]>([])
    let fetcher = ProgramFetchKeeper(
      signals: [log.applied], wanted: { await log.cluster().setup.programs },
      directoryOption: "",
      fetch: { set in
        guard isSourceUp.value else { throw Failure("the mirror is gone") }
        return "/programs/\(set.release)"
      }, begin: { directory in begun.withLock { $0.append(directory) } })
    let bench = KeeperBench([fetcher])
    await bench.pass(.seconds(60))
    #expect(bench.board.alerts.first == nil)

    let programs = "1.34.3 amd64 kubelet=\(Digest(words: [1, 2, 3, 4]))"
    log.append(.setup(.settingsRecorded([Setting(SettingKey.programs, programs)])))
    await bench.pass(.seconds(1))
    #expect(bench.board.alerts.first?.text == "Kubernetes is not started on n1: the mirror is gone")
    #expect(
      bench.board.alerts.first?.fix.hasSuffix("muster init --version 1.34.3 --from SOURCE") == true)
    #expect(begun.value == [])

    isSourceUp.replace(by: true)
    await bench.pass(.seconds(30))
    #expect(begun.value == ["/programs/1.34.3"])
  }
}
