# Prometheus configuration for one cluster. List each node, because the domain may resolve to any of them.
rule_files:
  - alerts.yml
scrape_configs:
  - job_name: autoradio
    scrape_interval: 15s
    # The token adds the hidden mounts. Create it with: radioctl api-token create --role viewer --name prometheus
    scheme: https
    authorization:
      credentials_file: /etc/prometheus/autoradio.token
    static_configs:
      - targets: [host1.radio.example.org, host2.radio.example.org, host3.radio.example.org]
