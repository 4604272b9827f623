# A shop in the shapes of popular charts: scratch directories, init containers, sidecars, fsGroup and budgets.
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {selector: {app: web}, ports: [{port: 80, targetPort: 8080}]}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: web}
spec: {maxUnavailable: 1, selector: {matchLabels: {app: web}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, labels: {tier: web}}
spec:
  replicas: 3
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      terminationGracePeriodSeconds: 2
      securityContext: {runAsUser: 1001, runAsGroup: 1001, fsGroup: 1001}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor
          labelSelector: {matchLabels: {app: web}}
      volumes:
        - {name: scratch, emptyDir: {}}
        - {name: zone, hostPath: {path: /etc/os-release}}
      initContainers:
        - name: render
          image: busybox:lab
          args: [sh, -c, "echo shop on $HOSTNAME >/pages/index.html"]
          volumeMounts: [{name: scratch, mountPath: /pages, subPath: pages}]
      containers:
        - name: web
          image: busybox:lab
          args: [httpd, -f, -p, "8080", -h, /pages]
          securityContext: {readOnlyRootFilesystem: true}
          readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 2}
          volumeMounts:
            - {name: scratch, mountPath: /pages, subPath: pages}
            - {name: zone, mountPath: /os-release}
---
apiVersion: v1
kind: Service
metadata: {name: db}
spec: {selector: {app: db}, ports: [{name: sql, port: 5432}, {name: metrics, port: 9187}]}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: db}
spec: {maxUnavailable: 1, selector: {matchLabels: {app: db}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  selector: {matchLabels: {app: db}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
  template:
    metadata: {labels: {app: db}}
    spec:
      securityContext: {runAsUser: 70, runAsGroup: 70, fsGroup: 70}
      volumes: [{name: scratch, emptyDir: {}}]
      initContainers:
        - name: prepare
          image: shop-db:1
          volumeMounts: &mounts [{name: data, mountPath: /data}, {name: scratch, mountPath: /tmp}]
          command:
            - sh
            - -ec
            - |
              if [ ! -e /data/db ]; then
                initdb --pgdata /data/new --locale C --auth trust
                echo 'host all all all trust' >>/data/new/pg_hba.conf
                echo 'create table orders (id serial)' | postgres --single -D /data/new postgres
                mv /data/new /data/db
                sync
              fi
              echo metrics >/tmp/index.html
      containers:
        - name: postgres
          image: shop-db:1
          env: [{name: PGDATA, value: /data/db}, {name: PGHOST, value: /tmp}]
          securityContext: {readOnlyRootFilesystem: true}
          volumeMounts: *mounts
          readinessProbe: {exec: {command: [psql, --command, select 1]}, periodSeconds: 3, timeoutSeconds: 10}
          command:
            - sh
            - -ec
            - chmod -R go-rwx,g-s /data/db; exec postgres -k /tmp -h '*' -c shared_buffers=1MB 2>>/data/log
        - name: metrics
          image: busybox:lab
          args: [sh, -c, "trap exit TERM; /busybox httpd -f -p 9187 -h /tmp & wait"]
          volumeMounts: [{name: scratch, mountPath: /tmp}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: client}
spec:
  selector: {matchLabels: {app: client}}
  template:
    metadata: {labels: {app: client}}
    spec:
      terminationGracePeriodSeconds: 1
      securityContext: {runAsUser: 70, runAsGroup: 70, fsGroup: 70}
      volumes: [{name: scratch, emptyDir: {}}]
      containers:
        - name: client
          image: shop-db:1
          env: [{name: PGHOST, value: db}, {name: PGCONNECT_TIMEOUT, value: "3"}]
          volumeMounts: [{name: scratch, mountPath: /tmp}]
          command: [sh, -c, "while sleep 1; do timeout 5 psql -qc 'insert into orders default values'; done"]
