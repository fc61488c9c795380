rule_files: [alerts.yml]
scrape_configs:
  - job_name: node
    static_configs:
      - targets: ['node-exporter:9100']
