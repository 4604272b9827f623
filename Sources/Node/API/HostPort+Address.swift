package import Basics
import Membership
import Transport

extension HostPort {
  package init(_ address: Address) { self.init(address.host.description, Int(address.port)) }
}
