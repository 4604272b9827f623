# The application of the walk: a page from two pods, and a writer that keeps lines on a volume.
apiVersion: v1
kind: Secret
metadata: {name: greeting}
stringData: {index.html: the secret greeting}
---
apiVersion: v1
kind: Service
metadata: {name: shop}
spec:
  type: LoadBalancer
  selector: {part-of: shop}
  ports:
    - {name: web, port: 80, targetPort: web}
    - {name: writer, port: 8080, targetPort: writer}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: web}
spec: {minAvailable: 1, selector: {matchLabels: {app: web}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web, part-of: shop}}
    spec:
      # httpd ignores SIGTERM, so it serves until every node has removed it from the Service.
      terminationGracePeriodSeconds: 5
      volumes: [{name: greeting, secret: {secretName: greeting}}]
      containers:
        - name: web
          image: busybox:lab
          args: [httpd, -f, -h, /www]
          ports: [{name: web, containerPort: 80}]
          volumeMounts: [{name: greeting, mountPath: /www}]
          readinessProbe: {tcpSocket: {port: web}, periodSeconds: 2, timeoutSeconds: 2}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: writer}
spec:
  strategy: {type: Recreate}
  selector: {matchLabels: {app: writer}}
  template:
    metadata: {labels: {app: writer, part-of: shop}}
    spec:
      terminationGracePeriodSeconds: 5
      volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
      containers:
        - name: writer
          image: busybox:lab
          # /cgi-bin/add?LINE appends to /lines. Each container signs `turns` for as long as it runs.
          args:
            - sh
            - -c
            - |
              /busybox mkdir -p /www/cgi-bin
              /busybox ln -s /data/lines /www/lines
              /busybox cat >/www/cgi-bin/add <<'END'
              #!/busybox sh
              echo "$QUERY_STRING" >>/data/lines && /busybox sync /data/lines &&
                printf 'Content-Type: text/plain\r\n\r\nrecorded'
              END
              /busybox chmod +x /www/cgi-bin/add
              /busybox httpd -p 8080 -h /www
              self=$(/busybox cat /proc/sys/kernel/random/uuid)
              while :; do echo "$self" >>/data/turns; /busybox sleep 0.5; done
          ports: [{name: writer, containerPort: 8080}]
          volumeMounts: [{name: data, mountPath: /data}]
          readinessProbe: {tcpSocket: {port: writer}, periodSeconds: 2, timeoutSeconds: 2}
---
# For this, muster advises the operator to enable the ingress.
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: shop}
spec:
  rules: [{http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: shop, port: {name: web}}}}]}}]
