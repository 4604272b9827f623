# CoreDNS as the DNS of a Kubernetes that muster runs: muster kubectl apply -f dns.yaml
apiVersion: v1
kind: Service
metadata: {name: kube-dns, namespace: kube-system, labels: {k8s-app: kube-dns}}
spec:
  # The address that kubelets give to pods. With IPv6: fd00:10:96::a
  clusterIP: 10.96.0.10
  selector: {k8s-app: kube-dns}
  ports:
    - {name: dns, port: 53, targetPort: 1053, protocol: UDP}
    - {name: dns-tcp, port: 53, targetPort: 1053, protocol: TCP}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: coredns, namespace: kube-system}
data:
  Corefile: |
    .:1053 {
      kubernetes cluster.local in-addr.arpa ip6.arpa {
        pods insecure
        fallthrough in-addr.arpa ip6.arpa
      }
      forward . /etc/resolv.conf
      cache 30
      errors
      loop
      # It answers for this long after SIGTERM, until every node has taken it out of the Service.
      health {
        lameduck 5s
      }
      ready
      reload
    }
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: coredns, namespace: kube-system}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: coredns}
rules:
  - {apiGroups: [""], resources: [namespaces, pods, services], verbs: [list, watch]}
  - {apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [list, watch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: coredns}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: coredns}
subjects: [{kind: ServiceAccount, name: coredns, namespace: kube-system}]
---
# One on each control-plane node, so that DNS survives what the control plane survives.
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: coredns, namespace: kube-system}
spec:
  selector: {matchLabels: {k8s-app: kube-dns}}
  template:
    metadata: {labels: {k8s-app: kube-dns}}
    spec:
      nodeSelector: {node-role.kubernetes.io/control-plane: ""}
      tolerations: [{key: node-role.kubernetes.io/control-plane, operator: Exists}]
      priorityClassName: system-cluster-critical
      serviceAccountName: coredns
      dnsPolicy: Default
      volumes: [{name: configuration, configMap: {name: coredns}}]
      containers:
        - name: coredns
          image: coredns/coredns:1.12.1
          args: [-conf, /configuration/Corefile]
          volumeMounts: [{name: configuration, mountPath: /configuration}]
          readinessProbe: {httpGet: {path: /ready, port: 8181}, timeoutSeconds: 3}
          livenessProbe: {httpGet: {path: /health, port: 8080}, timeoutSeconds: 5, failureThreshold: 5}
          resources: {requests: {cpu: 20m, memory: 32Mi}}
          securityContext: {readOnlyRootFilesystem: true}
