# Alert rules for Prometheus. Mounts that are off air by design (shows, relays on demand): silence AutoradioSourceLost for them.
groups:
  - name: autoradio
    rules:
      - alert: AutoradioNodeDown
        expr: up{job="autoradio"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer. Start autoradio-node there."
      - alert: AutoradioAllNodesDown
        expr: absent(up{job="autoradio"} == 1)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No node answers."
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
          summary: "Something is to be mended. See radioctl doctor."
      - alert: AutoradioLeaderFlaps
        expr: max by (job) (increase(autoradio_raft_leaders_seen_total[15m])) > 4
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The leader changes again and again. Look at disks and network."
      - alert: AutoradioSourceLost
        expr: max by (job, mount) (autoradio_mount_source_up) == 0
          and sum by (job, mount) (max_over_time(autoradio_mount_listeners[15m])) > 0
          and max by (job, mount) (max_over_time(autoradio_mount_source_up[1h])) == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.mount }} had listeners, and has lost its source."
      - alert: AutoradioGaps
        expr: max by (job, mount) (increase(autoradio_mount_gaps_total[15m])) > 3
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.mount }} is interrupted again and again. Look at its encoder's line."
      - alert: AutoradioCopyLags
        expr: autoradio_fabric_lag_frames > 0 and autoradio_mount_listeners > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} gets {{ $labels.mount }} late. Look at the network between the nodes."
      - alert: AutoradioNodeNearlyFull
        expr: autoradio_listeners > 0.8 * autoradio_listeners_max
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is nearly full. Raise --max-clients, or add a node."
      - alert: AutoradioDiskNearlyFull
        expr: autoradio_store_disk_available_bytes - autoradio_store_disk_needed_bytes < 512 * 2^20
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} will soon refuse changes. Make room on its disk."
      - alert: AutoradioCertificateExpires
        expr: (autoradio_peer_certificate_expiry_seconds > 0) - time() < 14 * 86400
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has not renewed its certificate for other nodes. Its log says why."
      - alert: AutoradioHttpsCertificateExpires
        expr: (autoradio_https_certificate_expiry_seconds > 0) - time() < 7 * 86400
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "The certificate for HTTPS of {{ $labels.instance }} ends within a week. See radioctl doctor."
      - alert: AutoradioChildRestarts
        expr: increase(autoradio_icecast_starts_total[15m]) > 3 or increase(autoradio_transcoder_failures_total[15m]) > 3
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Icecast or liquidsoap ends again and again on {{ $labels.instance }}. Its log says why."
      - alert: AutoradioHooksFail
        expr: increase(autoradio_hooks_failed_total[15m]) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} could not deliver events. See its log, and radioctl hook list."
