import Projections

extension Screen {
  /// The parameters that ask an agent for text for this screen. Older agents ignore them.
  package var query: String {
    width.map { "&columns=\($0)" + (isColoured ? "&colour=1" : "") } ?? ""
  }
}
