# Two real databases, in each of which money moves between accounts all the time. The sum stays the same.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: postgres}
spec:
  selector: {matchLabels: {app: postgres}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
    - metadata: {name: wal}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
  template:
    metadata: {labels: {app: postgres}}
    spec:
      terminationGracePeriodSeconds: 1
      securityContext: {runAsUser: 70, runAsGroup: 70}
      affinity:
        nodeAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - {weight: 100, preference: {matchFields: [{key: metadata.name, operator: In, values: [n4]}]}}
      containers:
        - name: postgres
          image: bank:1
          env: [{name: PGDATA, value: /data/db}, {name: PGHOST, value: /tmp}]
          volumeMounts: [{name: data, mountPath: /data}, {name: wal, mountPath: /wal}]
          readinessProbe: {exec: {command: [test, -e, /tmp/ready]}, periodSeconds: 1}
          command:
            - sh
            - -ec
            - |
              [ -e /data/db ] || initdb --waldir /wal/log --data-checksums --locale C --auth trust
              rm -f /data/db/postmaster.pid
              # Few buffers and many checkpoints, so that the files of the tables change all the time.
              pg_ctl start -w -o "-k /tmp -h '' -c shared_buffers=1MB -c max_wal_size=32MB -c min_wal_size=32MB"
              psql -q <<'END'
              create table if not exists accounts as
                select id, 100 as balance, repeat('x', 200) as holder from generate_series(1, 100000) id;
              create unique index if not exists by_id on accounts (id);
              create table if not exists marks (mark int);
              END
              cat >/tmp/transfer <<'END'
              \set payer random(1, 100000)
              \set payee random(1, 100000)
              \set amount random(1, 1000)
              begin;
              update accounts set balance = balance - :amount where id = :payer;
              update accounts set balance = balance + :amount where id = :payee;
              commit;
              END
              touch /tmp/ready
              pgbench --no-vacuum --rate 200 --time 999999 --file /tmp/transfer
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: sqlite}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: sqlite}
spec:
  strategy: {type: Recreate}
  selector: {matchLabels: {app: sqlite}}
  template:
    metadata: {labels: {app: sqlite}}
    spec:
      terminationGracePeriodSeconds: 1
      affinity:
        nodeAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - {weight: 100, preference: {matchFields: [{key: metadata.name, operator: In, values: [n2]}]}}
      volumes: [{name: data, persistentVolumeClaim: {claimName: sqlite}}]
      containers:
        - name: sqlite
          image: bank:1
          volumeMounts: [{name: data, mountPath: /data}]
          readinessProbe: {exec: {command: [test, -e, /tmp/ready]}, periodSeconds: 1}
          command:
            - sh
            - -ec
            - |
              sqlite3 /data/bank.db <<'END'
              create table if not exists accounts as
                select value as id, 100 as balance, printf('%300s', 'x') as holder from generate_series(1, 100000);
              create table if not exists marks (mark int);
              END
              touch /tmp/ready
              while :; do
                awk -v seed=$RANDOM 'BEGIN {
                  srand(seed); print ".timeout 9000"; print "pragma synchronous = off;"
                  for (n = 0; n < 100; n++) {
                    amount = int(rand() * 1000); set = "update accounts set balance = balance"
                    print "begin immediate;", set, "-", amount, "where rowid =", 1 + int(rand() * 100000) ";"
                    print set, "+", amount, "where rowid =", 1 + int(rand() * 100000) "; commit;"
                  }
                }' | sqlite3 -bail /data/bank.db || true
                sleep 0.05
              done
