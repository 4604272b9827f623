import Membership
import NodeKit
import Testing
import VolumesFeature

@Suite("The parameters of queries") struct ParameterTests {
  @Test("They are spelt as earlier releases spell them")
  func spelling() {
    #expect(API.datastore.with(.own).target == "/v1/datastore?own=1")
    #expect(API.withdraw.with(.on, false).target == "/v1/kubernetes/withdraw?on=false")
    #expect(API.volumeDigest.with(.countsAliases, false).target == "/v1/volumes/digest?aliases=no")
    #expect(API.status.with(.outage, if: false).with(.wait, nil).target == "/v1/status")
    #expect(API.claims.with(.node, "a&b").target == "/v1/claims?node=a%26b")
  }

  @Test("A timeout arrives with its fraction", arguments: [100, 999, 1000, 2500])
  func timeout(milliseconds: Int) throws {
    let target = API.status.with(.timeout, .milliseconds(milliseconds)).target
    let text = try #require(target.split(separator: "=").last)
    #expect(Query([("timeout", String(text))]).timeout == .milliseconds(milliseconds))
  }
}
