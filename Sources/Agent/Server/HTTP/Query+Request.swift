import Hummingbird
import HummingbirdCore
import NodeKit

extension Query {
  init(_ request: Request) {
    guard let path = request.head.path, path.utf8.contains(UInt8(ascii: "?")) else {
      self.init([])
      return
    }
    self.init(URI(path).queryParameters.map { (String($0.key), String($0.value)) })
  }
}
