# Alerts for Prometheus. They expect a scrape job with the name "muster". If it has several clusters,
# give their targets the label "cluster".
groups:
  - name: muster
    rules:
      # One node's word is enough that it works: a node that is cut off sees no leader.
      - alert: MusterDatastoreUnavailable
        expr: max by (job, cluster) (muster_datastore_available) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The Kubernetes datastore takes no writes"
          description: "On any node, this says why: muster status"

      - alert: MusterDatastoreNodeFails
        expr: >-
          max by (job, cluster, kind)
          (muster_datastore_problems{kind=~"diverged|outvoted|failed|disk-full|lost-objects|no-contact|behind"}) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "A node does not do its part in the Kubernetes datastore: {{ $labels.kind }}"
          description: "On any node, this names it: muster status"

      - alert: MusterNodeDown
        expr: up{job="muster"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: "Look at the machine, and at its agent: systemctl status muster"

      - alert: MusterNotReady
        expr: muster_ready == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is not ready"
          description: "It has no contact to a leader or to the control plane. On the node: muster doctor"

      - alert: MusterNoLeader
        expr: max by (job, cluster) (muster_has_leader) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The cluster has no leader, so nothing can be changed"
          description: "Too few voters are in contact. Start the missing ones. On any node: muster status"

      # Only the leader's view counts: a node that is cut off sees no other voter.
      - alert: MusterNoMoreNodeMayFail
        expr: muster_ha_can_lose == 0 and muster_voters >= 3 and muster_is_leader == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The loss of one more node stops the cluster"
          description: "Start the missing nodes, or replace them. On any node: muster status"

      - alert: MusterVoterMissing
        expr: muster_healthy_voters < muster_voters and muster_ha_can_lose > 0 and muster_is_leader == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Only {{ $value }} of the voters can be counted on"
          description: "Start the missing nodes, or replace them. On any node: muster status"

      - alert: MusterManyElections
        expr: increase(muster_leader_changes_total[15m]) > 4
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} saw {{ $value | humanize }} elections in 15 minutes"
          description: "The network or a disk is too slow, or a node restarts again and again. Compare muster_log_sync_duration_seconds of the nodes"

      - alert: MusterReplicationLag
        expr: muster_replication_lag_entries > 1000 or muster_datastore_lag_entries > 1000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.peer }} lacks {{ $value | humanize }} entries of the log"
          description: "Its disk or its network is too slow. On that node: muster doctor"

      - alert: MusterAbstains
        expr: muster_abstains == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not vote, because its disk was an old copy"
          description: "It votes again once it has fetched what it lacks. If it does not: muster status"

      - alert: MusterSlowDisk
        expr: >-
          histogram_quantile(0.99, rate(muster_log_sync_duration_seconds_bucket[5m])) > 0.1
          or histogram_quantile(0.99, rate(muster_datastore_sync_duration_seconds_bucket[5m])) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} takes {{ $value | humanizeDuration }} for a sync"
          description: "Every change waits for the disks of a majority. Use a faster disk, or move other work away from it"

      - alert: MusterDiskAlmostFull
        expr: muster_disk_free_bytes < 1e9 or muster_disk_free_bytes < 0.05 * muster_disk_size_bytes
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanize1024 }}B left for its data directory"
          description: "On a full disk, the node cannot store changes. Free some space"

      - alert: MusterLogAlmostFull
        expr: muster_log_size_bytes > 0.8 * muster_log_limit_bytes
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The log of events on {{ $labels.instance }} is nearly full"
          description: "Begin a new cluster before it is: see the page Recovery of the manual"

      - alert: MusterClockOffset
        expr: abs(muster_clock_offset_seconds) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.instance }} is off by {{ $value | humanizeDuration }}"
          description: "With more than 5 s, the node cannot lead. Look at its time service: timedatectl"

      - alert: MusterNoAPIServer
        expr: muster_proxy_healthy_backends == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} reaches no API server"
          description: "Its kubelet and its pods are cut off from the control plane. On the node: muster doctor"

      - alert: MusterComponentFails
        expr: muster_component_ready == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.component }} is not ready on {{ $labels.instance }}"
          description: "On the node: muster kubernetes status"

      - alert: MusterControllerFails
        expr: muster_controller_failing > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The controller {{ $labels.controller }} on {{ $labels.instance }} cannot change Kubernetes"
          description: "For the API server's answer: muster status"

      - alert: MusterConditionFails
        # The quorum and the datastore have alerts of their own.
        expr: max by (cluster, condition, subject) (muster_condition_failing{condition!~"quorum|datastore"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The condition {{ $labels.condition }} fails for {{ $labels.subject }}"
          description: "For the cause, and what to do: muster status"

      - alert: MusterProbeFails
        expr: max by (step, from, to) (muster_probe_failing) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The probe {{ $labels.step }} fails from {{ $labels.from }} to {{ $labels.to }}"
          description: "For the cause, on both nodes: muster doctor"

      - alert: MusterHookFails
        expr: muster_hooks_failing > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A hook fails on {{ $labels.instance }}, and later hooks wait for it"
          description: "On the node: muster status"

      - alert: MusterCertificateEnds
        expr: muster_certificate_expiry_timestamp_seconds - time() < 30 * 86400
        labels: {severity: warning}
        annotations:
          summary: "The certificate {{ $labels.certificate }} of {{ $labels.instance }} ends in {{ $value | humanizeDuration }}"
          description: "Renew the Kubernetes CA, then restart the agent"

      - alert: MusterBackupOld
        expr: muster_backup_age_seconds > muster_backup_age_limit_seconds
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The cluster of {{ $labels.instance }} has had no backup for {{ $value | humanizeDuration }}"
          description: "On the node: muster doctor, then muster backup FILE"

      - alert: MusterBackupFails
        expr: muster_backup_failing == 1
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "The scheduled backup fails on {{ $labels.instance }}"
          description: "On the node: muster doctor"

      - alert: MusterDatastoreDown
        expr: muster_datastore_running == 0 or muster_datastore_has_leader == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The Kubernetes datastore does not serve on {{ $labels.instance }}"
          description: "On the node: muster datastore status"

      - alert: MusterDatastoreSlow
        expr: histogram_quantile(0.99, rate(muster_datastore_request_duration_seconds_bucket[5m])) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "One of 100 {{ $labels.type }} requests to the datastore takes {{ $value | humanizeDuration }} on {{ $labels.instance }}"
          description: "Compare the disks of the nodes (muster_datastore_sync_duration_seconds), and the network between them"

      - alert: MusterDatastoreAlmostFull
        expr: muster_datastore_size_bytes > 0.8 * muster_datastore_limit_bytes
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "The Kubernetes datastore is nearly full, and then takes no more writes"
          description: "Delete objects that are not needed, such as events, and compact, or raise the limit: see the page Datastore of the manual"
