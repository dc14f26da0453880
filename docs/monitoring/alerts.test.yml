# A node is healthy for twenty minutes and then fails in every way. No alert fires at first; then all of them do.
rule_files: [alerts.yml]
tests:
  - interval: 1m
    input_series:
      - series: 'up{job="autoradio", instance="host1"}'
        values: 1x20 0x20
      - series: 'autoradio_quorum{job="autoradio", instance="host1"}'
        values: 1x20 0x20
      - series: 'autoradio_problems{job="autoradio", instance="host1"}'
        values: 0x20 1x20
      - series: 'autoradio_mount_warnings{job="autoradio", instance="host1"}'
        values: 0x20 1x20
      - series: 'autoradio_raft_leaders_seen_total{job="autoradio", instance="host1"}'
        values: 1x20 2+1x20
      - series: 'autoradio_mount_source_up{job="autoradio", instance="host1", mount="/live.ogg"}'
        values: 1x20 0x20
      - series: 'autoradio_mount_listeners{job="autoradio", instance="host1", mount="/live.ogg"}'
        values: 5x41
      - series: 'autoradio_mount_gaps_total{job="autoradio", instance="host1", mount="/live.ogg"}'
        values: 0x20 1+1x20
      - series: 'autoradio_fabric_lag_frames{job="autoradio", instance="host1", mount="/live.ogg"}'
        values: 0x20 90x20
      - series: 'autoradio_listeners{job="autoradio", instance="host1"}'
        values: 5x20 900x20
      - series: 'autoradio_listeners_max{job="autoradio", instance="host1"}'
        values: 1000x41
      - series: 'autoradio_store_disk_available_bytes{job="autoradio", instance="host1"}'
        values: 9e9x20 2e8x20
      - series: 'autoradio_store_disk_needed_bytes{job="autoradio", instance="host1"}'
        values: 1e8x41
      - series: 'autoradio_peer_certificate_expiry_seconds{job="autoradio", instance="host1"}'
        values: 0x20 86400x20
      - series: 'autoradio_icecast_starts_total{job="autoradio", instance="host1"}'
        values: 1x20 2+1x20
      - series: 'autoradio_hooks_failed_total{job="autoradio", instance="host1"}'
        values: 0x20 1+1x20
      - series: 'autoradio_https_certificate_expiry_seconds{job="autoradio", instance="host1"}'
        values: 7776000x20 86400x20
    promql_expr_test:
      - expr: ALERTS
        eval_time: 19m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 35m
        exp_samples:
          - {labels: '{alertname="AutoradioNodeDown"}', value: 1}
          - {labels: '{alertname="AutoradioAllNodesDown"}', value: 1}
          - {labels: '{alertname="AutoradioNoMajority"}', value: 1}
          - {labels: '{alertname="AutoradioDegraded"}', value: 1}
          - {labels: '{alertname="AutoradioMountWarning"}', value: 1}
          - {labels: '{alertname="AutoradioLeaderFlaps"}', value: 1}
          - {labels: '{alertname="AutoradioSourceLost"}', value: 1}
          - {labels: '{alertname="AutoradioGaps"}', value: 1}
          - {labels: '{alertname="AutoradioCopyLags"}', value: 1}
          - {labels: '{alertname="AutoradioNodeNearlyFull"}', value: 1}
          - {labels: '{alertname="AutoradioDiskNearlyFull"}', value: 1}
          - {labels: '{alertname="AutoradioCertificateExpires"}', value: 1}
          - {labels: '{alertname="AutoradioChildRestarts"}', value: 1}
          - {labels: '{alertname="AutoradioHooksFail"}', value: 1}
          - {labels: '{alertname="AutoradioHttpsCertificateExpires"}', value: 1}
  - name: the alert lasts until the source is back, although the listeners have left
    interval: 1m
    input_series:
      - series: autoradio_mount_source_up{job="autoradio",instance="a",mount="/live.mp3"}
        values: 1x10 0x300 1x10
      - series: autoradio_mount_listeners{job="autoradio",instance="a",mount="/live.mp3"}
        values: 50x10 0x310
    promql_expr_test:
      - expr: count(ALERTS{alertname="AutoradioSourceLost",alertstate="firing"})
        eval_time: 5h
        exp_samples: [{labels: '{}', value: 1}]
      - expr: count(ALERTS{alertname="AutoradioSourceLost"})
        eval_time: 5h15m
        exp_samples: []
  - name: a failing relay and an old backup
    interval: 5m
    input_series:
      - series: autoradio_relays_failing{job="autoradio",instance="a"}
        values: 0x560 1x40
      - series: autoradio_backup_time_seconds{job="autoradio",instance="a"}
        values: 60x600
    promql_expr_test:
      - expr: count(ALERTS{alertname=~"AutoradioRelayFails|AutoradioBackupOld"})
        eval_time: 46h
        exp_samples: []
      - expr: count(ALERTS{alertname=~"AutoradioRelayFails|AutoradioBackupOld",alertstate="firing"})
        eval_time: 49h
        exp_samples: [{labels: '{}', value: 2}]
