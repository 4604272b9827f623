# The web application of the lab: a pod on each machine, behind one Service.
apiVersion: v1
kind: Service
metadata: {name: web}
spec:
  clusterIP: 10.96.0.80
  selector: {app: web}
  ports: [{port: 80}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 4
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: web}}}
      # It serves for this long after it was evicted, until every node has removed it from the Service.
      terminationGracePeriodSeconds: 5
      containers:
        - name: web
          image: busybox:lab
          args: [sh, -c, "/busybox mkdir -p /www; echo web >/www/index.html; exec /busybox httpd -f -h /www"]
          readinessProbe: {tcpSocket: {port: 80}, periodSeconds: 2, timeoutSeconds: 2}
