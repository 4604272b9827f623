"""Where the volumes are, and a pod on the worker that writes to one."""



VOLUMES = "/var/lib/muster-volumes"
WRITER = """
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: v1
kind: Pod
metadata: {name: writer}
spec:
  nodeSelector: {kubernetes.io/hostname: n4}
  terminationGracePeriodSeconds: 0
  securityContext: {runAsUser: 1000}
  volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
  containers:
    - name: writer
      image: busybox:lab
      args: [sh, -c, "echo written >>/data/file; exec /busybox sleep 9999"]
      volumeMounts: [{name: data, mountPath: /data}]
"""
