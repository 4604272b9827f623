# Tests of alerts.yaml. Run them with: promtool test rules alerts.test.yaml
rule_files: [alerts.yaml]
evaluation_interval: 1m
tests:
  - name: One of three voters is missing. The leader's view counts, not that of the node that is cut off.
    interval: 1m
    input_series:
      - {series: 'muster_has_leader{instance="n1", job="muster"}', values: 1x20}
      - {series: 'muster_is_leader{instance="n1", job="muster"}', values: 1x20}
      - {series: 'muster_ha_can_lose{instance="n1", job="muster"}', values: 1x4 0x16}
      - {series: 'muster_voters{instance="n1", job="muster"}', values: 3x20}
      - {series: 'muster_healthy_voters{instance="n1", job="muster"}', values: 3x4 2x16}
      - {series: 'muster_has_leader{instance="n3", job="muster"}', values: 1x4 0x16}
      - {series: 'muster_is_leader{instance="n3", job="muster"}', values: 0x20}
      - {series: 'muster_ha_can_lose{instance="n3", job="muster"}', values: 1x4 0x16}
      - {series: 'muster_voters{instance="n3", job="muster"}', values: 3x20}
      - {series: 'muster_ready{instance="n3", job="muster"}', values: 1x4 0x16}
    alert_rule_test:
      - {alertname: MusterNoMoreNodeMayFail, eval_time: 9m, exp_alerts: []}
      - alertname: MusterNoMoreNodeMayFail
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: critical, instance: n1, job: muster}
            exp_annotations:
              summary: The loss of one more node stops the cluster
              description: "Start the missing nodes, or replace them. On any node: muster status"
      - {alertname: MusterNoLeader, eval_time: 20m, exp_alerts: []}
      - {alertname: MusterVoterMissing, eval_time: 20m, exp_alerts: []}
      - alertname: MusterNotReady
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, instance: n3, job: muster}
            exp_annotations:
              summary: n3 is not ready
              description: "It has no contact to a leader or to the control plane. On the node: muster doctor"

  - name: A cluster of one node can never lose one. That is no alert.
    interval: 1m
    input_series:
      - {series: 'muster_is_leader{instance="n1", job="muster"}', values: 1x20}
      - {series: 'muster_ha_can_lose{instance="n1", job="muster"}', values: 0x20}
      - {series: 'muster_voters{instance="n1", job="muster"}', values: 1x20}
      - {series: 'muster_healthy_voters{instance="n1", job="muster"}', values: 1x20}
    alert_rule_test:
      - {alertname: MusterNoMoreNodeMayFail, eval_time: 20m, exp_alerts: []}
      - {alertname: MusterVoterMissing, eval_time: 20m, exp_alerts: []}

  - name: No node knows a leader, in one of two clusters.
    interval: 1m
    input_series:
      - {series: 'muster_has_leader{instance="n1", job="muster", cluster="a"}', values: 1 0x10}
      - {series: 'muster_has_leader{instance="n2", job="muster", cluster="a"}', values: 1 0x10}
      - {series: 'muster_has_leader{instance="m1", job="muster", cluster="b"}', values: 1x11}
    alert_rule_test:
      - alertname: MusterNoLeader
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: critical, job: muster, cluster: a}
            exp_annotations:
              summary: The cluster has no leader, so nothing can be changed
              description: "Too few voters are in contact. Start the missing ones. On any node: muster status"

  - name: A node is down, and elections follow one another.
    interval: 1m
    input_series:
      - {series: 'up{instance="n1", job="muster"}', values: 1x5 0x10}
      - {series: 'up{instance="n1", job="other"}', values: 0x15}
      - {series: 'muster_leader_changes_total{instance="n2", job="muster"}', values: 1+0x15 2+1x10}
    alert_rule_test:
      - alertname: MusterNodeDown
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, instance: n1, job: muster}
            exp_annotations:
              summary: n1 does not answer
              description: "Look at the machine, and at its agent: systemctl status muster"
      - {alertname: MusterManyElections, eval_time: 16m, exp_alerts: []}
      - alertname: MusterManyElections
        eval_time: 22m
        exp_alerts:
          - exp_labels: {severity: warning, instance: n2, job: muster}
            exp_annotations:
              summary: n2 saw 7 elections in 15 minutes
              description: "The network or a disk is too slow, or a node restarts again and again. Compare muster_log_sync_duration_seconds of the nodes"

  - name: A disk fills up and gets slow.
    interval: 1m
    input_series:
      - {series: 'muster_disk_size_bytes{instance="n1", job="muster"}', values: 100e9x20}
      - {series: 'muster_disk_free_bytes{instance="n1", job="muster"}', values: 50e9x5 4e9x15}
      - {series: 'muster_datastore_sync_duration_seconds_bucket{instance="n1", job="muster", le="0.128"}', values: 0+0x20}
      - {series: 'muster_datastore_sync_duration_seconds_bucket{instance="n1", job="muster", le="0.256"}', values: 0+60x20}
      - {series: 'muster_datastore_sync_duration_seconds_bucket{instance="n1", job="muster", le="+Inf"}', values: 0+60x20}
    alert_rule_test:
      - {alertname: MusterDiskAlmostFull, eval_time: 5m, exp_alerts: []}
      - alertname: MusterDiskAlmostFull
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: critical, instance: n1, job: muster}
            exp_annotations:
              summary: n1 has 3.725GiB left for its data directory
              description: On a full disk, the node cannot store changes. Free some space
      - alertname: MusterSlowDisk
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, instance: n1, job: muster}
            exp_annotations:
              summary: The disk of n1 takes 254.7ms for a sync
              description: "Every change waits for the disks of a majority. Use a faster disk, or move other work away from it"

  - name: A worker reaches no API server, and the datastore is nearly full.
    interval: 1m
    input_series:
      - {series: 'muster_proxy_healthy_backends{instance="w1", job="muster"}', values: 3x5 0x10}
      - {series: 'muster_datastore_size_bytes{instance="n1", job="muster"}', values: 1.8e9x15}
      - {series: 'muster_datastore_limit_bytes{instance="n1", job="muster"}', values: 2e9x15}
      - {series: 'muster_certificate_expiry_timestamp_seconds{instance="n1", job="muster", certificate="kubernetes-ca"}', values: 864900x15}
      - {series: 'muster_certificate_expiry_timestamp_seconds{instance="n2", job="muster", certificate="kubernetes-ca"}', values: 253402300799x15}
    alert_rule_test:
      - alertname: MusterNoAPIServer
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: critical, instance: w1, job: muster}
            exp_annotations:
              summary: w1 reaches no API server
              description: "Its kubelet and its pods are cut off from the control plane. On the node: muster doctor"
      - alertname: MusterDatastoreAlmostFull
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: critical, instance: n1, job: muster}
            exp_annotations:
              summary: The Kubernetes datastore is nearly full, and then takes no more writes
              description: "Delete objects that are not needed, such as events, and compact, or raise the limit: see the page Datastore of the manual"
      - alertname: MusterCertificateEnds
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, instance: n1, job: muster, certificate: kubernetes-ca}
            exp_annotations:
              summary: The certificate kubernetes-ca of n1 ends in 10d 0h 0m 0s
              description: Renew the Kubernetes CA, then restart the agent

  - name: n3 is cut off and the disk of n2 is full. Later the datastore takes no writes.
    interval: 1m
    input_series:
      - {series: 'muster_datastore_available{instance="n1", job="muster"}', values: 1x5 0x5}
      - {series: 'muster_datastore_available{instance="n3", job="muster"}', values: 0x11}
      - {series: 'muster_datastore_problems{instance="n1", job="muster", kind="disk-full"}', values: 1x11}
      - {series: 'muster_datastore_problems{instance="n1", job="muster", kind="failed"}', values: 0x11}
      - {series: 'muster_datastore_problems{instance="n3", job="muster", kind="no-leader"}', values: 1x11}
    alert_rule_test:
      - {alertname: MusterDatastoreUnavailable, eval_time: 5m, exp_alerts: []}
      - alertname: MusterDatastoreNodeFails
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: critical, job: muster, kind: disk-full}
            exp_annotations:
              summary: "A node does not do its part in the Kubernetes datastore: disk-full"
              description: "On any node, this names it: muster status"
      - alertname: MusterDatastoreUnavailable
        eval_time: 9m
        exp_alerts:
          - exp_labels: {severity: critical, job: muster}
            exp_annotations:
              summary: The Kubernetes datastore takes no writes
              description: "On any node, this says why: muster status"

  - name: A backup is overdue by the schedule of n1, where it fails. n2 has no schedule.
    interval: 1m
    input_series:
      - {series: 'muster_backup_age_seconds{instance="n1", job="muster"}', values: 86400x35}
      - {series: 'muster_backup_age_seconds{instance="n2", job="muster"}', values: 86400x35}
      - {series: 'muster_backup_age_limit_seconds{instance="n1", job="muster"}', values: 43200x35}
      - {series: 'muster_backup_age_limit_seconds{instance="n2", job="muster"}', values: 604800x35}
      - {series: 'muster_backup_failing{instance="n1", job="muster"}', values: 1x35}
      - {series: 'muster_backup_failing{instance="n2", job="muster"}', values: 0x35}
    alert_rule_test:
      - alertname: MusterBackupOld
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, instance: n1, job: muster}
            exp_annotations:
              summary: The cluster of n1 has had no backup for 1d 0h 0m 0s
              description: "On the node: muster doctor, then muster backup FILE"
      - alertname: MusterBackupFails
        eval_time: 35m
        exp_alerts:
          - exp_labels: {severity: warning, instance: n1, job: muster}
            exp_annotations:
              summary: The scheduled backup fails on n1
              description: "On the node: muster doctor"

  - name: a condition that several nodes know of is one alert
    interval: 1m
    input_series:
      - {series: 'muster_condition_failing{instance="n1", condition="trash", subject="n1"}', values: 0x10}
      - {series: 'muster_condition_failing{instance="n1", condition="trash", subject="n2"}', values: 1x10}
      - {series: 'muster_condition_failing{instance="n2", condition="trash", subject="n2"}', values: 1x10}
    alert_rule_test:
      - alertname: MusterConditionFails
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: warning, condition: trash, subject: n2}
            exp_annotations:
              summary: The condition trash fails for n2
              description: "For the cause, and what to do: muster status"
