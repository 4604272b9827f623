// Conversions for the generated code, which alone uses Foundation's `Data`.

import Basics
import Membership

#if canImport(FoundationEssentials)
  import FoundationEssentials
#else
  import Foundation
#endif

func blob(_ bytes: [UInt8]) -> Data { Data(bytes) }

func array(_ data: Data) -> [UInt8] { [UInt8](data) }

/// Returns a SHA-256 value, which has 32 bytes.
func digest(_ data: Data, _ field: String) throws(MalformedData) -> Digest {
  guard let value = Digest(bytes: array(data)) else {
    throw .invalid(field, why: "has \(data.count) bytes, not 32")
  }
  return value
}
