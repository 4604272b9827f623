import Basics
import Platform
import Testing

@testable import muster

@Suite("The sum of an undo's objects, against a quota")
struct QuotaTests {
  private static let pod = """
    {"apiVersion": "v1", "status": {"qosClass": "Burstable"}, "spec": {
      "priorityClassName": "high", "overhead": {"cpu": "10m"},
      "initContainers": [
        {"restartPolicy": "Always", "resources": {"requests": {"cpu": "100m", "memory": "1Mi"}}},
        {"resources": {"requests": {"cpu": "1"}}}],
      "containers": [
        {"resources": {"requests": {"cpu": "200m", "memory": "1Ki"},
           "limits": {"memory": "1e6"}}}]}}
    """
  private static let objects = [
    "pods/shop/a": pod, "pods/shop/b": pod, "pods/other/a": pod,
    "pods/shop/done": #"{"apiVersion": "v1", "status": {"phase": "Succeeded"}}"#,
    "deployments/shop/a": #"{"apiVersion": "apps/v1"}"#,
    "lab.example/widgets/shop/a": #"{"apiVersion": "lab.example/v1"}"#,
    "secrets/shop/a": #"{"apiVersion": "v1"}"#,
    "services/specs/shop/a": """
    {"apiVersion": "v1",
     "spec": {"type": "LoadBalancer", "ports": [{"nodePort": 1}, {"nodePort": 2}, {}]}}
    """,
    "persistentvolumeclaims/shop/a": """
    {"apiVersion": "v1",
     "spec": {"storageClassName": "fast", "resources": {"requests": {"storage": "2G"}}}}
    """,
  ]

  /// Returns the use of a quota that had a use of 1; nil if the objects do not change it.
  private func use(of name: String, limit: String, spec: JSONValue = [:]) throws -> String? {
    var quota: JSONValue = ["metadata": ["namespace": "shop", "name": "team"], "spec": spec]
    quota["spec"]["hard"][name] = .string(limit)
    quota["status"]["used"][name] = "1"
    let usage = try Self.objects.map { path, text in
      QuotaUsage(of: try JSON.decode(JSONValue.self, Array(text.utf8)), at: key(path))
    }
    return try usage.charged(to: quota)?["status"]["used"][name].text
  }

  @Test(
    "A sum that fills the quota is charged, and a larger one is refused",
    arguments: [
      ("pods", "3"), ("count/pods", "4"), ("cpu", "3220m"), ("requests.memory", "2099201"),
      ("limits.memory", "2000001"), ("secrets", "2"), ("count/deployments.apps", "2"),
      ("count/widgets.lab.example", "2"), ("services.nodeports", "3"),
      ("services.loadbalancers", "2"), ("requests.storage", "2000000001"),
      ("fast.storageclass.storage.k8s.io/persistentvolumeclaims", "2"),
    ])
  func sum(name: String, total: String) throws {
    #expect(try use(of: name, limit: total) == total)
    let refusal = #expect(throws: Failure.self) { try use(of: name, limit: "1999m") }
    #expect(refusal?.message.hasSuffix("\(name)=1999m of the quota shop/team") == true)
  }

  @Test("A quota that is full refuses nothing that it does not count")
  func uncounted() throws {
    func selector(_ test: JSONValue) -> JSONValue {
      let expression: JSONValue = [
        "scopeName": "PriorityClass", "operator": test, "values": ["high"],
      ]
      return ["scopeSelector": ["matchExpressions": [expression]]]
    }
    #expect(try use(of: "configmaps", limit: "0") == nil)
    #expect(try use(of: "pods", limit: "0", spec: ["scopes": ["BestEffort"]]) == nil)
    #expect(try use(of: "pods", limit: "0", spec: selector("NotIn")) == nil)
    #expect(try use(of: "pods", limit: "3", spec: selector("In")) == "3")
    #expect(try use(of: "pods", limit: "3", spec: ["scopes": ["NotTerminating"]]) == "3")
  }
}
