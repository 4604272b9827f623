import Basics
import Membership
import Projections

/// Finds the allow-lists that contain a trusted proxy. Traefik checks the address of the
/// connection, so such a list admits all visitors of that proxy.
struct TrustedProxies {
  private static let strategyFlag = TraefikFlags.nginx + "ipallowliststrategy"

  private let ranges: [AddressRange]
  private let hasStrategy: Bool

  init(_ flags: TraefikFlags) {
    let lists = flags.all.filter { $0.key.contains(".forwardedheaders.trustedips") }
    ranges = lists.values.map(\.value).sorted().flatMap(TypedValue.items).compactMap(Self.range)
    hasStrategy = flags.hasAny(beginningWith: Self.strategyFlag)
  }

  /// For an Ingress of the class `nginx`.
  func problem(of ingress: Ingress) -> IngressProblem? {
    let list = ingress[nginx: "allowlist-source-range"] ?? ingress[nginx: "whitelist-source-range"]
    guard !hasStrategy, let proxy = proxy(in: TypedValue.items(list ?? "")) else { return nil }
    return IngressProblem(
      of: ingress, "admits every visitor of the proxy \(proxy), which is in its list of addresses",
      fix: "if all visitors come through a proxy: muster set \(SettingKey.traefik)"
        + "\(Self.strategyFlag).depth=1")
  }

  func reportMiddlewares(_ providers: IngressProviders, _ pass: inout ControllerPass) {
    guard providers.hasMiddlewares, !ranges.isEmpty,
      let middlewares = pass.list(Manifest<Kinds.Middleware>.all)
    else { return }
    let open = middlewares.filter { middleware in
      ["ipAllowList", "ipWhiteList"].map { middleware.body["spec"][$0] }.contains {
        $0["ipStrategy"] == .null && proxy(in: $0["sourceRange"].elements.map(\.text)) != nil
      }
    }
    guard !open.isEmpty else { return }
    pass.alerts.append(
      Alert(
        IngressRouteController.condition, of: "middlewares",
        text: "the list of addresses in the Middleware \(shortList(open.map(\.fullName))) has a "
          + "trusted proxy, and so admits every visitor of that proxy",
        fix: "if all visitors come through a proxy, give that list: ipStrategy: {depth: 1}"))
  }

  private func proxy(in list: [String]) -> AddressRange? {
    guard !list.contains(where: IngressProtection.admitsEverybody) else { return nil }
    let allowed = list.compactMap(Self.range)
    return ranges.first { allowed.contains(where: $0.overlaps) }
  }

  /// Traefik also takes an address without the length of a prefix.
  private static func range(_ text: String) -> AddressRange? {
    AddressRange(text.contains("/") ? text : text + (text.contains(":") ? "/128" : "/32"))
  }
}
