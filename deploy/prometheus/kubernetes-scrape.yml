# Scrapes every pod in deploy/kubernetes, ready or not. Add this job to prometheus.yml, and mount
# tls/prometheus.pem and tls/ca.crt in /etc/prometheus/raft.
scrape_configs:
  - job_name: raft
    # Prometheus's default, one minute, is too long for raft-alerts.yml.
    scrape_interval: 5s
    scheme: https
    dns_sd_configs:
      - names: [_https._tcp.raft.raft.svc.cluster.local]
    tls_config:
      ca_file: /etc/prometheus/raft/ca.crt
      cert_file: /etc/prometheus/raft/prometheus.pem
      key_file: /etc/prometheus/raft/prometheus.pem
      server_name: raft-client.raft.svc
    relabel_configs:
      # With this label, raft-alerts.yml also reports a cluster that has never answered.
      - target_label: service
        replacement: raft
