import Basics
package import Membership
import Projections

/// The image, the arguments and the probes of Traefik.
package struct TraefikPod {
  private static let service = "\(AddOnObjects.namespace)/\(IngressController.objectName)"
  private static let directory = "/etc/muster"
  /// Traefik's limit for a request covers its whole body.
  private static let uploadTimeout = Duration.seconds(6 * 3600)

  /// The root is read-only. Traefik buffers bodies in the first, and unpacks plugins in the second.
  private static let writableDirectories: KeyValuePairs = [
    "muster-tmp": "/tmp", "muster-plugins": "/plugins-storage",
  ]

  /// It lengthens the rules of Ingresses, which then win over IngressRoutes. So it stays off.
  private static let strictPrefixFlag = "providers.kubernetesingress.strictprefixmatching"

  /// The flags of release 0.4.0, in its order.
  private static let firstFlags: KeyValuePairs = [
    "entrypoints.web.address": ":8000", "entrypoints.web.asdefault": "true",
    "entrypoints.websecure.address": ":8443", "entrypoints.websecure.asdefault": "true",
    "entrypoints.websecure.http.tls": "true",
    // A pod that ends serves until the nodes send it no more.
    "entrypoints.web.transport.lifecycle.requestacceptgracetimeout": "5s",
    "entrypoints.websecure.transport.lifecycle.requestacceptgracetimeout": "5s",
    "entrypoints.ping.address": ":8080", "ping.entrypoint": "ping",
    strictPrefixFlag: "true",
    "providers.kubernetesingress.ingressendpoint.publishedservice": service,
    "global.checknewversion": "false", "global.sendanonymoususage": "false",
  ]

  private static let furtherFlags = [
    "entrypoints.web.transport.respondingtimeouts.readtimeout": "\(uploadTimeout.wholeSeconds)s",
    "entrypoints.websecure.transport.respondingtimeouts.readtimeout":
      "\(uploadTimeout.wholeSeconds)s",
    // Otherwise another application gets the requests while one has no ready pod.
    "providers.kubernetesingress.allowemptyservices": "true",
    "providers.kubernetesingress.labelselector":
      "!\(IngressProviders.otherClassLabel),!\(Ingress.solverLabel)",
    "providers.file.directory": directory,
  ]

  private static let nginxFlags = [
    "controllerclass": IngressProviders.nginxController, "publishservice": service,
    "httpentrypoint": "web", "httpsentrypoint": "websecure",
    // Such a Service could lead into another namespace, past its NetworkPolicies.
    "disablesvcexternalname": "true",
    "proxyreadtimeout": "\(uploadTimeout.wholeSeconds)",
    "proxysendtimeout": "\(uploadTimeout.wholeSeconds)",
  ]

  /// The Service, the probes and muster's own routes depend on the flags that begin so.
  private static let wiring = [
    "entrypoints.web.address", "entrypoints.websecure.address", "entrypoints.ping.", "ping",
    "providers.file", "providers.kubernetesingress.allowemptyservices",
    "providers.kubernetesingress.ingressclass", "providers.kubernetesingress.labelselector",
    "configfile",
  ]

  let cluster: Cluster
  let providers: IngressProviders
  let objects: AddOnObjects
  let api: TraefikAPI?

  /// Returns why a setting `traefik.FLAG` cannot be followed; nil if it can, and for other
  /// settings.
  package static func problem(_ change: Setting) -> String? {
    guard change.key.hasPrefix(SettingKey.traefik), change.value != nil else { return nil }
    let name = change.key.dropFirst(SettingKey.traefik.count)
    guard name.first?.isLetter == true, name.count <= 200,
      name.allSatisfy({ $0.isASCII && ($0.isLetter || $0.isNumber || "._-[]".contains($0)) })
    else { return "\(quoted(change.key)) is not like traefik.log.level" }
    guard wiring.contains(where: name.lowercased().hasPrefix) else { return nil }
    return "\(change.key) cannot be set: muster's own routes and probes depend on it"
  }

  /// Returns the arguments of each pod, and of their template. The operator may have edited that.
  static func runningArguments(_ pass: inout ControllerPass) -> [[String]] {
    let name = IngressController.objectName
    let sets = pass.list(Manifest<Kinds.DaemonSet>.named(name, in: AddOnObjects.namespace))
    let pods = pass.list(
      ObjectQuery<Manifest<Kinds.Pod>>(
        namespace: AddOnObjects.namespace, labels: ["app.kubernetes.io/name": name]))
    let all = (sets?.map { $0.body["spec"]["template"] } ?? []) + (pods?.map(\.body) ?? [])
    return all.compactMap { $0["spec"]["containers"].elements.first?["args"].elements.map(\.text) }
  }

  var secrets: TraefikSecrets { TraefikSecrets(in: cluster.setup) }

  private var arguments: [String] {
    var flags = Self.furtherFlags.merging(Self.firstFlags.map { ($0, $1) }) { own, _ in own }
    let chosen = TraefikFlags(in: cluster.setup).all
    flags[Self.strictPrefixFlag] = nil
    flags.merge(api?.flags ?? [:]) { own, _ in own }
    if providers.hasNginx {
      for (name, value) in Self.nginxFlags {
        flags[TraefikFlags.nginx + name] = value
      }
    }
    if providers.hasMiddlewares { flags["providers.kubernetescrd.allowemptyservices"] = "true" }
    if providers.hasGateways {
      flags["providers.kubernetesgateway.statusaddress.service.name"] = objects.name
      flags["providers.kubernetesgateway.statusaddress.service.namespace"] = AddOnObjects.namespace
    }
    for (key, flag) in chosen {
      // Any flag of a provider turns it on, and this one would take another controller's Ingresses.
      guard providers.hasNginx || !key.hasPrefix("providers.kubernetesingressnginx") else {
        continue
      }
      flags[key] = nil
      flags[flag.name] = secrets.reference(to: flag.name) ?? flag.value
    }
    let redirect = "entrypoints.web.http.redirections.entrypoint"
    if let target = chosen[redirect + ".to"] {
      // Traefik would send clients to its own port, and would redirect the challenges, too.
      if target.value == "websecure" { flags[target.name] = ":443" }
      flags[redirect + ".priority"] = flags[redirect + ".priority"] ?? "\(OwnRoutes.highPriority)"
    }
    return flags.map { "--\($0)=\($1)" }.sorted()
  }

  private var image: String { Pin.traefik.image(in: cluster.setup) }

  /// Traefik reads the CA only at its start, so it restarts at each stage of a rotation.
  private var template: JSONValue {
    let ca = cluster.rotation.map { "\($0.certificate) \($0.stage.name)" } ?? "first"
    return ["metadata": ["annotations": ["muster/authority": .string(ca)]]]
  }

  private static let firstContainer: JSONValue = [
    "name": "traefik", "image": .string(Pin.traefik.image("3.7.1")),
    "args": .array(firstFlags.map { "--\($0)=\($1)" }),
    "resources": ["requests": ["cpu": "20m", "memory": "48Mi"]],
    "readinessProbe": ["httpGet": ["path": "/ping", "port": 8080], "periodSeconds": 2],
  ]

  /// The DaemonSet that release 0.4.0 has stored, without a record of its fields.
  var earlierDaemonSet: JSONValue {
    objects.daemonSet(container: Self.firstContainer, pod: template)
  }

  /// Returns the directories that get an empty volume. The operator may have mounted one already.
  private func scratchDirectories(in existing: JSONValue) -> [(key: String, value: String)] {
    let mounts = existing["spec"]["template"]["spec"]["containers"].elements.prefix(1)
      .flatMap { $0["volumeMounts"].elements }
    return Self.writableDirectories.filter { name, path in
      !mounts.contains { $0["mountPath"].text == path && $0["name"].text != name }
    }
  }

  /// - Parameter existing: the fields of the DaemonSet as it is.
  func daemonSet(_ placement: JSONValue, replacing existing: JSONValue) -> JSONValue {
    var mounts: [JSONValue] = [["name": "muster", "mountPath": .string(Self.directory)]]
    var volumes: [JSONValue] = [["name": "muster", "configMap": ["name": .string(objects.name)]]]
    for (name, path) in scratchDirectories(in: existing) {
      mounts.append(["name": .string(name), "mountPath": .string(path)])
      volumes.append(["name": .string(name), "emptyDir": [:]])
    }
    var container = Self.firstContainer
    container["image"] = .string(image)
    container["args"] = .array(arguments.map(JSONValue.string))
    container["volumeMounts"] = .array(mounts)
    container["terminationMessagePolicy"] = "FallbackToLogsOnError"
    // Each provider reads its routes by itself, and /ping answers before any has.
    container["readinessProbe"]["httpGet"]["path"] = .string(OwnRoutes.readyPath)
    if providers.hasNginx {
      // That provider has routes only on the public entry points, which the operator may close to
      // the kubelet. It gets four seconds more than the standard one.
      container["readinessProbe"]["successThreshold"] = 3
    }
    if !secrets.isEmpty { container["env"] = secrets.environment }
    var pod = template.merged(with: placement)
    pod["spec"]["volumes"] = .array(volumes)
    var fields = objects.daemonSet(container: container, pod: pod)
    // Viewers also read the earlier revisions, whose arguments may have the values.
    if !secrets.isEmpty { fields["spec"]["revisionHistoryLimit"] = 0 }
    return fields
  }
}
