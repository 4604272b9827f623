import Membership
import Projections
import Testing

@Suite struct SettingListTests {
  @Test("The list has the values that are in effect, also those that nobody has set")
  func valuesInEffect() {
    var builder = ClusterBuilder()
    #expect(SettingList(builder.cluster).settings["failover"] == nil)
    builder.append(.setup(.settingsRecorded([Setting("load-balancer-pool", "10.0.0.200")])))
    let values = SettingList(builder.cluster).settings
    #expect(values["suspect-after"] == "10 s")
    #expect(values["failover"] == "off")
    #expect(values["load-balancer"] == "on")
    #expect(values["api-address"] == nil)
  }
}
