/// The objects that a new Kubernetes makes by itself. A node that has no others loses nothing by
/// joining another cluster.
package enum InitialObjects {
  private static let namespaces = ["default", "kube-node-lease", "kube-public", "kube-system"]
  private static let prefixes =
    ([
      "apiregistration.k8s.io/", "csinodes/", "events/", "flowschemas/", "ipaddresses/", "leases/",
      "masterleases/", "minions/", "peerserverleases/", "prioritylevelconfigurations/", "ranges/",
      "servicecidrs/", "priorityclasses/system-", "clustertrustbundles/kubernetes.io:",
      "clusterroles/system:", "clusterrolebindings/system:", "clusterroles/muster:",
      "clusterrolebindings/muster:", "roles/kube-", "rolebindings/kube-",
      "serviceaccounts/kube-system/", "configmaps/kube-system/kube-apiserver-",
    ]).map { "/registry/" + $0 }
  private static let keys = Set(
    ([
      "clusterroles/admin", "clusterroles/cluster-admin", "clusterroles/edit", "clusterroles/view",
      "clusterrolebindings/cluster-admin", "endpointslices/default/kubernetes",
      "services/endpoints/default/kubernetes", "services/specs/default/kubernetes",
      "services/specs/kube-system/kube-dns", "endpointslices/kube-system/kube-dns",
      "storageclasses/hostpath", "configmaps/kube-system/extension-apiserver-authentication",
    ]
      + namespaces.flatMap {
        ["namespaces/\($0)", "serviceaccounts/\($0)/default", "configmaps/\($0)/kube-root-ca.crt"]
      }).map { "/registry/" + $0 } + ["compact_rev_key"])

  /// Returns whether a key of the datastore is that of such an object.
  package static func contains(_ key: String) -> Bool {
    keys.contains(key) || prefixes.contains(where: key.hasPrefix)
  }
}
