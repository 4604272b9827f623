import Basics
import Fakes
import Membership
import Platform
import Testing

@testable import Kubernetes
@testable import PodNetwork

@Suite("Search domains in which every name resolves")
struct SearchDomainTests {
  private static let file = """
    nameserver 10.0.0.53
    search old.example
    search home.example. lan
    options edns0
    """

  private let servers = FakeLauncher(clock: FakeClock.forComponents())

  private func facts(_ file: String = Self.file) -> MachineFacts {
    var facts = MachineFacts()
    facts.read { $0 == "/etc/resolv.conf" ? file : "" }
    return facts
  }

  private func survey(_ answers: [String: Bool], file: String = Self.file) async -> WildcardSurvey {
    servers.wildcards.replace(by: answers)
    return await WildcardSurvey().renewed(for: facts(file), by: servers, at: .zero)
  }

  @Test("Only such a domain is left out, and all else of the file stays")
  func filtered() async {
    let found = await survey(["home.example": true, "lan": false]).wildcards(after: ["lan"])
    let file = facts().resolverFile
    #expect(file.text(without: found) == "nameserver 10.0.0.53\noptions edns0\nsearch lan\n")
    #expect(!file.text(without: ["home.example", "lan"]).contains("search"))
  }

  @Test("While the router is away, the last answer counts, and no answer is a doubt")
  func silence() async {
    let known = ["home.example"]
    let silent = await survey([:])
    #expect(silent.wildcards(after: known) == known)
    #expect(silent.unansweredNote(except: known)?.contains("search domain lan ") == true)
    #expect(await survey([:], file: "").wildcards(after: known) == known)
    #expect(await survey([:], file: "nameserver 10.0.0.53").wildcards(after: known) == [])
  }

  @Test("A question without an answer is repeated sooner than one that has an answer")
  func repetition() async {
    let answered = await survey(["home.example": false, "lan": false])
    let silent = await survey([:])
    servers.wildcards.replace(by: ["home.example": true, "lan": false])
    func found(_ survey: WildcardSurvey, after seconds: Int) async -> [String] {
      await survey.renewed(for: facts(), by: servers, at: .zero + .seconds(seconds)).wildcards(
        after: [])
    }
    #expect(await found(silent, after: 60) == ["home.example"])
    #expect(await found(answered, after: 60) == [])
    #expect(await found(answered, after: 600) == ["home.example"])
  }

  @Test("A server's error says nothing about a name")
  func answers() {
    let question = DNSQuestion(name: "a.b.home.example", isIPv6: false)
    func isDenied(code: UInt8, records: UInt8) -> Bool {
      var answer = question.bytes
      answer[3] = code
      answer[7] = records
      return question.isDenied(by: answer)
    }
    let fine: UInt8 = 0
    let serverFailure: UInt8 = 2
    let noSuchName: UInt8 = 3
    let refused: UInt8 = 5
    #expect(isDenied(code: noSuchName, records: 0) && isDenied(code: fine, records: 0))
    #expect(!isDenied(code: fine, records: 1))
    #expect(!isDenied(code: serverFailure, records: 0) && !isDenied(code: refused, records: 0))
  }

  @Test("The kubelet gets muster's file only if there is a wildcard", arguments: [["lan"], []])
  func kubelet(wildcards: [String]) {
    var machine = facts()
    machine.wildcards = wildcards
    let plan = ComponentPlan(.kubelet, on: .temporary(), overrides: [:], machine: machine)
    #expect(plan.files.contains(.filteredResolver) == !wildcards.isEmpty)
  }
}
