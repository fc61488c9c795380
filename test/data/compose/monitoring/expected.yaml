answers: {9090: prometheus, 3006: grafana}
# The exporter reads the node.
exceptions: ['bind=/proc:ro', 'bind=/sys:ro']
running:
  prometheus:
    - reach node-exporter:9100 && reach alertmanager:9093
    - has /etc/prometheus/alerts.yml '{{ $labels.instance }}'
  alertmanager: []
  nodeexporter:
    - has /host/proc/meminfo MemTotal && has /proc/1/cmdline 'etc)($|/)'
  grafana:
    - has /etc/grafana/provisioning/datasources/prometheus.yml prometheus:9090 && reach prometheus:9090
    - test "$(id -u) $GF_SECURITY_ADMIN_USER" = '472 admin'
