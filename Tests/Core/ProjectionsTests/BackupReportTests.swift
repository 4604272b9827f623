import Basics
import Membership
import Testing

@testable import Projections

@Suite struct BackupReportTests {
  @Test("A backup file does not hide the volumes that no other machine has")
  func volumesWithoutCopy() {
    var rows = ["saved", "beside", "never"].map {
      VolumeList.Row(claim: "shop/\($0)", volume: $0, node: "n1", state: .ready)
    }
    let now = Timestamp(milliseconds: 0)
    for place in 0...1 { rows[place].backup = .init(at: now, .consistent, now: now) }
    rows[1].sharesDisk = true
    var report = BackupReport(ageSeconds: 5, needsAttention: false, summary: "the newest is new")
    #expect(report.line(on: .pipe) == "backup: the newest is new\n")
    report.volumesWithoutCopy = VolumeList(rows).countWithoutCopy
    let line = report.line(on: .pipe)
    #expect(line.contains("2 volumes have no copy") && line.contains("muster set backup.to="))
  }
}
