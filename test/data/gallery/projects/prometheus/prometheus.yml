scrape_configs:
  - job_name: exporter
    scrape_interval: 1s
    static_configs:
      - targets: ['exporter:9100']
