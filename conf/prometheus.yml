# A sample for Prometheus: scrape every master and worker. Put your own hosts in; ports are those of
# alluxio.master.web.port and alluxio.worker.web.port. conf/grafana-dashboard.json shows what is collected.
global:
  scrape_interval: 10s

scrape_configs:
  - job_name: rockpool-masters
    metrics_path: /metrics/prometheus/
    static_configs:
      - targets: [master1:19999, master2:19999, master3:19999]

  - job_name: rockpool-workers
    metrics_path: /metrics/prometheus/
    static_configs:
      - targets: [worker1:30000, worker2:30000]

rule_files:
  - alerts.yml
