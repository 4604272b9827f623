import Basics
import Membership
import Projections

/// Runs metrics-server on every control-plane node, so that one is left while there is an API.
package struct MetricsServerController: Controller {
  private static let objectName = "muster-metrics-server"
  private static let apiName = "v1beta1.metrics.k8s.io"
  /// Finds the APIService, which may be that of another metrics-server.
  package static let apiQuery: ObjectQuery<Manifest<Kinds.APIService>> = Manifest.named(apiName)

  package let name: String = "metrics-server"
  package private(set) var condition: AddOnCondition = .init()

  package mutating func plan(_ pass: inout ControllerPass) {
    guard let isOn = pass.cluster.setup.expected(.metricsServer) else { return }
    let objects = AddOnObjects(name: Self.objectName, isWanted: isOn)
    keepRights(objects, &pass)
    let service: JSONValue = [
      "selector": objects.selector, "ports": [["name": "https", "port": 443, "targetPort": 10250]],
    ]
    objects.keep(
      Kinds.Service.self, named: objects.name, in: AddOnObjects.namespace, ["spec": service], &pass)
    let pods = keepPods(objects, &pass)
    guard let apis = pass.list(Self.apiQuery) else {
      return condition.note(nil, &pass)
    }
    let api = apis[Self.apiName]
    // An API that nobody serves keeps every namespace from being deleted.
    if pods?.hasReady == true || api != nil {
      objects.keep(Kinds.APIService.self, named: Self.apiName, ["spec": Self.api], &pass)
    }
    let found = pods.map {
      $0.finding(about: name, objects, pass) ?? finding(objects, api: api, pass)
    }
    condition.note(found, &pass)
  }

  private func keepRights(_ objects: AddOnObjects, _ pass: inout ControllerPass) {
    let reading: JSONValue = ["get", "list", "watch"]
    objects.keepAccount(
      rules: [
        AddOnObjects.rule(["get"], on: ["nodes/metrics"]),
        AddOnObjects.rule(reading, on: ["pods", "nodes"]),
        AddOnObjects.rule(["create"], on: ["tokenreviews"], in: "authentication.k8s.io"),
        AddOnObjects.rule(["create"], on: ["subjectaccessreviews"], in: "authorization.k8s.io"),
      ], &pass)
    objects.keep(
      Kinds.RoleBinding.self, named: objects.name, in: AddOnObjects.namespace,
      objects.binding(to: "Role", "extension-apiserver-authentication-reader"), &pass)
    objects.keep(
      Kinds.ClusterRole.self, named: objects.name + "-reader",
      labels: ["rbac.authorization.k8s.io/aggregate-to-view": "true"],
      ["rules": [AddOnObjects.rule(reading, on: ["pods", "nodes"], in: "metrics.k8s.io")]], &pass)
  }

  /// The pods verify kubelets by a CA that they read only at their start, so they restart with it.
  private func keepPods(_ objects: AddOnObjects, _ pass: inout ControllerPass) -> AddOnPods? {
    var certificates = ""
    var version = JSONValue.null
    if objects.isWanted {
      let reply = pass.ask("read the kubelets' CA", AddOnErrand.readKubeletCA, every: .seconds(60))
      guard case .ca(let text, let root) = reply?.result else { return nil }
      certificates = text
      version = .string(root)
    }
    objects.keep(
      Kinds.ConfigMap.self, named: objects.name, in: AddOnObjects.namespace, version: version,
      ["data": ["ca.crt": .string(certificates)]], &pass)
    let spec: JSONValue = [
      "nodeSelector": JSONValue(fields: [KubernetesNames.controlPlaneLabel: ""]),
      // With every taint tolerated, a node that shuts down would get and reject pod after pod.
      "tolerations": AddOnObjects.serverTolerations,
      "volumes": [
        ["name": "tmp", "emptyDir": ["medium": "Memory"]],
        ["name": "kubelets", "configMap": ["name": .string(objects.name)]],
      ],
    ]
    let metadata: JSONValue = ["annotations": ["muster/authority": .string(version.fingerprint)]]
    let pin = Pin.metricsServer
    func fields(_ image: String) -> JSONValue {
      objects.daemonSet(
        container: Self.container.merged(with: ["image": .string(image)]),
        pod: ["metadata": metadata, "spec": spec])
    }
    return objects.keepPods(
      fields(pin.image(in: pass.cluster.setup)),
      earlier: fields(pin.image(pin.versions[pin.versions.count - 1])), &pass)
  }

  /// The API servers keep trying an APIService, and write the outcome into its status.
  private func finding(
    _ objects: AddOnObjects, api: Manifest<Kinds.APIService>?, _ pass: ControllerPass
  ) -> AddOnCondition.Finding {
    let available = api?.body["status"]["conditions"].elements.first { $0["type"] == "Available" }
    guard available?["status"] == "True" else {
      let reason = available?["message"].text ?? "it is not registered yet"
      return .fails(objects.alert("metrics-server does not answer: \(reason.prefix(200))", pass))
    }
    return .works("metrics-server answers. Try: muster kubectl top nodes")
  }

  private static let api: JSONValue = [
    "service": ["name": .string(objectName), "namespace": .string(AddOnObjects.namespace)],
    "group": "metrics.k8s.io", "version": "v1beta1", "groupPriorityMinimum": 100,
    "versionPriority": 100, "insecureSkipTLSVerify": true,
  ]

  private static let arguments = [
    "--cert-dir=/tmp", "--secure-port=10250", "--metric-resolution=15s",
    "--kubelet-certificate-authority=/etc/kubelets/ca.crt",
    "--kubelet-preferred-address-types=InternalIP,ExternalIP,Hostname",
    "--kubelet-use-node-status-port",
  ]

  private static let container: JSONValue = [
    "name": "metrics-server",
    "args": .array(arguments.map(JSONValue.string)),
    "resources": ["requests": ["cpu": "20m", "memory": "48Mi"]],
    "volumeMounts": [
      ["name": "tmp", "mountPath": "/tmp"], ["name": "kubelets", "mountPath": "/etc/kubelets"],
    ],
    "readinessProbe": [
      "httpGet": ["path": "/readyz", "port": 10250, "scheme": "HTTPS"], "periodSeconds": 5,
    ],
  ]
}
