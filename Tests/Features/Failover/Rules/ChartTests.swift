// The README's promises for the workloads of public charts. They are in `shared/charts` beside the
// package, or in the directory `CHARTS`.

import Basics
import Fakes
import Foundation
import Membership
import Platform
import Testing

@testable import Rules

private let charts = URL(
  fileURLWithPath: ProcessInfo.processInfo.environment["CHARTS"]
    ?? (#filePath.split(separator: "/").dropLast(6).map { "/\($0)" }.joined() + "/shared/charts"))
private let files = ((try? FileManager.default.contentsOfDirectory(atPath: charts.path)) ?? [])
  .filter { $0.hasSuffix(".json") }.sorted()

/// One pod of each workload of a chart on n2. Each claim has a volume of muster's there.
private struct Chart {
  private static let owners = [
    "Deployment": "ReplicaSet", "StatefulSet": "StatefulSet", "DaemonSet": "DaemonSet",
    "Job": "Job",
  ]

  private(set) var pods: [Pod] = []
  private(set) var claims: [PersistentVolumeClaim] = []
  private(set) var volumes: [PersistentVolume] = []
  let nodes = ["n1", "n2", "n3"].map { name in
    var node = Node(named: name)
    node.metadata.labels = ["kubernetes.io/os": "linux", "kubernetes.io/hostname": name]
    node.status.conditions.setReady("True", reason: "", at: "")
    return node
  }

  init(_ file: String) throws {
    let bytes = Array(try Data(contentsOf: charts.appendingPathComponent(file)))
    for item in try JSON.decode(JSONValue.self, bytes)["items"].elements {
      guard let owner = Self.owners[item["kind"].text] else { continue }
      var pod = try JSON.decode(Pod.self, JSON.encode(item["spec"]["template"]))
      pod.metadata = Pod(named: item["metadata"]["name"].text, in: "chart").metadata
      pod.metadata.ownerReferences = [.init(kind: owner)]
      pod.spec.nodeName = "n2"
      for template in item["spec"]["volumeClaimTemplates"].elements {
        pod.spec.mount(claim: "\(template["metadata"]["name"].text)-\(pod.metadata.name)")
      }
      pods.append(pod)
    }
    for name in Set(pods.flatMap(\.claims)).sorted() {
      var claim = PersistentVolumeClaim(named: String(name.trimmingPrefix("chart/")), in: "chart")
      claim.spec.volumeName = "pvc-\(claims.count)"
      var volume = PersistentVolume.made(for: claim, named: "pvc-\(claims.count)", on: "n2")
      volume.spec.place(at: "/volume", on: "n2")
      claims.append(claim)
      volumes.append(volume)
    }
  }

  var placement: PodPlacement {
    PodPlacement(nodes: ObjectList(nodes), claims: ObjectList(claims), volumes: ObjectList(volumes))
  }
}

@Suite("Public charts", .enabled(if: !files.isEmpty, "there are no charts in CHARTS"))
struct ChartTests {
  @Test(
    "Each stateless Deployment leaves a dead machine, and what stays is named", arguments: files)
  func failover(file: String) throws {
    let chart = try Chart(file)
    let forecast = StayingPods(chart.pods, on: "n2", chart.placement)
    #expect(!chart.pods.isEmpty)
    for pod in chart.pods {
      let wanted: PodFailoverRule =
        switch pod.metadata.ownerReferences[0].kind {
        case "DaemonSet": .needsNothing
        case "Job": .stays(.otherController)
        case "StatefulSet": pod.claims.isEmpty ? .waitsForFence : .stays(.localVolume)
        default: pod.claims.isEmpty ? .isReplaced : .stays(.localVolume)
        }
      #expect(chart.placement.failover(of: pod) == wanted, "\(pod.fullName)")
      guard wanted != .isReplaced, wanted != .needsNothing else { continue }
      #expect(forecast.forecast.contains { $0.contains(pod.fullName) }, "\(pod.fullName)")
    }
  }

  @Test("No pod stops a fence, a reboot or a departure", arguments: files)
  func drains(file: String) throws {
    let chart = try Chart(file)
    #expect(!chart.pods.contains(where: chart.placement.leavesDataBehind))
    for purpose in [DrainController.Purpose.turn, .departure] {
      let plan = DrainPlan(of: "n2", for: purpose, pods: chart.pods, chart.placement)
      #expect(plan.lostPods.isEmpty && plan.uprooted.isEmpty)
    }
  }

  @Test("Each volume of a dead machine can be restored on another", arguments: files)
  func restores(file: String) throws {
    let chart = try Chart(file)
    let cluster = try ControllerBench(.failover).host.cluster()
    for pod in chart.pods where !pod.claims.isEmpty {
      let check = try TransferCheck(
        claims: pod.claims, in: cluster, volumes: chart.volumes, nodes: chart.nodes,
        pods: chart.pods)
      #expect(try check.target(named: "n3", isForced: false).name == "n3")
      try check.requireNoDataLeft(whenGoingTo: "n3")
    }
  }
}
