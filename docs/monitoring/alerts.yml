# Prometheus alert rules. Silence AutoradioSourceLost for mounts that go off air by design (shows, on-demand relays).
groups:
  - name: autoradio
    rules:
      - alert: AutoradioNodeDown
        expr: up{job="autoradio"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is unreachable. Check that autoradio-node is running there."
      - alert: AutoradioAllNodesDown
        expr: absent(up{job="autoradio"} == 1)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "All nodes are unreachable."
      - alert: AutoradioNoMajority
        expr: max by (job) (autoradio_quorum) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "There is no majority, so configuration changes are rejected. Start the missing nodes."
      - alert: AutoradioDegraded
        expr: max by (job) (autoradio_problems) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The cluster reports a problem. Run radioctl doctor."
      - alert: AutoradioMountWarning
        expr: max by (job) (autoradio_mount_warnings) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A mount or its source has a problem. Run radioctl status."
      - alert: AutoradioLeaderFlaps
        expr: max by (job) (increase(autoradio_raft_leaders_seen_total[15m])) > 4
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The Raft leader keeps changing. Check the disks and the network."
      - alert: AutoradioSourceLost
        # The listeners soon leave, so the rule also reads its own state.
        expr: max by (job, mount) (autoradio_mount_source_up) == 0
          and (sum by (job, mount) (max_over_time(autoradio_mount_listeners[15m])) > 0
          and max by (job, mount) (max_over_time(autoradio_mount_source_up[1h])) == 1
          or max by (job, mount) (max_over_time(ALERTS{alertname="AutoradioSourceLost", alertstate="firing"}[1h])))
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.mount }} had listeners and has lost its source."
      - alert: AutoradioRelayFails
        expr: max by (job) (autoradio_relays_failing) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "All URLs of a relay fail. Run radioctl status."
      - alert: AutoradioBackupOld
        expr: time() - (max by (job) (autoradio_backup_time_seconds) > 0) > 2 * 86400
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The last complete backup is more than two days old. Run radioctl status."
      - alert: AutoradioGaps
        expr: max by (job, mount) (increase(autoradio_mount_gaps_total[15m])) > 3
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.mount }} has repeated gaps in its audio. Check the encoder's connection."
      - alert: AutoradioCopyLags
        expr: autoradio_fabric_lag_frames > 0 and autoradio_mount_listeners > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Replication of {{ $labels.mount }} to {{ $labels.instance }} is lagging. Check the network between the nodes."
      - alert: AutoradioNodeNearlyFull
        expr: autoradio_listeners > 0.8 * autoradio_listeners_max
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is near its listener limit. Raise --max-clients or add a node."
      - alert: AutoradioDiskNearlyFull
        expr: autoradio_store_disk_available_bytes - autoradio_store_disk_needed_bytes < 512 * 2^20
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is low on disk space and will soon reject changes. Free some space."
      - alert: AutoradioCertificateExpires
        expr: (autoradio_peer_certificate_expiry_seconds > 0) - time() < 14 * 86400
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has not renewed its peer certificate. Check its log."
      - alert: AutoradioHttpsCertificateExpires
        expr: (autoradio_https_certificate_expiry_seconds > 0) - time() < 7 * 86400
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "The HTTPS certificate of {{ $labels.instance }} expires within a week. Run radioctl doctor."
      - alert: AutoradioChildRestarts
        expr: increase(autoradio_icecast_starts_total[15m]) > 3 or increase(autoradio_transcoder_failures_total[15m]) > 3
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Icecast or liquidsoap keeps exiting on {{ $labels.instance }}. Check the node's log."
      - alert: AutoradioHooksFail
        expr: increase(autoradio_hooks_failed_total[15m]) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} failed to deliver webhooks. Check its log and radioctl hook list."
