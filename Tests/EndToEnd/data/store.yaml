# The template of a Helm chart: a database, a page behind a LoadBalancer, and a custom resource.
apiVersion: v1
kind: Secret
metadata: {name: page}
stringData: {index.html: "{{ .Values.greeting }}"}
---
apiVersion: v1
kind: Service
metadata: {name: page}
spec: {type: LoadBalancer, selector: {app: page}, ports: [{port: 80}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: page}
spec:
  replicas: 2
  selector: {matchLabels: {app: page}}
  template:
    metadata: {labels: {app: page}, annotations: {greeting: "{{ .Values.greeting }}"}}
    spec:
      terminationGracePeriodSeconds: 1
      volumes: [{name: page, secret: {secretName: page}}]
      containers:
        - name: page
          image: busybox:lab
          args: [httpd, -f, -h, /www]
          volumeMounts: [{name: page, mountPath: /www}]
          readinessProbe: {tcpSocket: {port: 80}, periodSeconds: 1}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: database}
spec:
  selector: {matchLabels: {app: database}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
  template:
    metadata: {labels: {app: database}}
    spec:
      terminationGracePeriodSeconds: 1
      securityContext: {runAsUser: 70, runAsGroup: 70}
      containers:
        - name: postgres
          image: bank:1
          env: [{name: PGDATA, value: /data/db}, {name: PGHOST, value: /tmp}]
          volumeMounts: [{name: data, mountPath: /data}]
          readinessProbe: {exec: {command: [psql, -c, ""]}, periodSeconds: 1, timeoutSeconds: 5}
          command:
            - sh
            - -ec
            - |
              [ -e /data/db ] || initdb --data-checksums --locale C --auth trust
              rm -f /data/db/postmaster.pid
              exec postgres -k /tmp -h ''
---
apiVersion: lab.example/v1
kind: Widget
metadata: {name: main}
spec: {size: 1.5}
