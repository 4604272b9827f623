import Datastore
import DatastoreServer

/// A datastore on which the reads with one type of result fail, and all others succeed.
final class FailingBackend: EtcdBackend {
  private enum DiskError: Error { case inputOutput }

  private let real: any EtcdBackend
  private let failing: Any.Type
  private let report: (String) -> Void

  /// - Parameter report: gets each error that the service passes to `failed`.
  init(_ real: any EtcdBackend, readsOf failing: Any.Type, report: @escaping (String) -> Void) {
    self.real = real
    self.failing = failing
    self.report = report
  }

  func withStore<Result>(_ body: (borrowing Store) throws -> Result) throws -> Result {
    if Result.self == failing { throw DiskError.inputOutput }
    return try real.withStore(body)
  }

  func failed(_ error: any Error) { report("\(error)") }

  var header: ResponseHeader { real.header }
  var status: EtcdStatus { real.status }
  var members: [EtcdMember] { real.members }
  var measurements: EtcdMeasurements { real.measurements }
  var timeWithoutLeader: Duration { real.timeWithoutLeader }
  var isFull: Bool { real.isFull }
  var isDiskFull: Bool { real.isDiskFull }
  var diskTrouble: String? { real.diskTrouble }

  func submit(
    _ kind: RequestKind, _ request: ArraySlice<UInt8>, _ answer: @escaping (StoreAnswer) -> Void
  ) {
    real.submit(kind, request, answer)
  }

  func confirm(_ answer: @escaping (Bool) -> Void) { real.confirm(answer) }
  func remainingSeconds(of lease: LeaseID) -> Int64? { real.remainingSeconds(of: lease) }
  func newLeaseID() -> LeaseID { real.newLeaseID() }
  func shrink(_ answer: @escaping (String?) -> Void) { real.shrink(answer) }
}
