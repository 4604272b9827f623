// Passes each input of libFuzzer to the target that FUZZ_TARGET names. A broken law becomes a crash,
// so that libFuzzer keeps the input.

import Dispatch
import Glibc

private let target: @Sendable ([UInt8]) async throws -> Void = {
  let name = getenv("FUZZ_TARGET").map { String(cString: $0) } ?? ""
  if name == "planted" { return plantedFault }
  guard let target = FuzzTargets.all[name] else {
    print("FUZZ_TARGET must be one of: \(FuzzTargets.all.keys.sorted().joined(separator: " "))")
    exit(2)
  }
  return target
}()

/// Shows that a fault is found. It compares byte by byte, so that the fuzzer sees its progress.
private func plantedFault(_ input: [UInt8]) throws {
  try demand(
    input.count < 3 || input[0] != 0x46 || input[1] != 0x55 || input[2] != 0x5a, "the planted fault"
  )
}

@_cdecl("LLVMFuzzerTestOneInput")
public func testOneInput(_ start: UnsafePointer<UInt8>?, _ size: Int) -> Int32 {
  let input = Array(UnsafeBufferPointer(start: start, count: size))
  let end = DispatchSemaphore(value: 0)
  // The task begins on this thread, which saves two switches of threads for each input.
  Task.immediate {
    do { try await target(input) } catch { fatalError("\(error)") }
    end.signal()
  }
  end.wait()
  return 0
}
