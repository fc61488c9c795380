services:
  # Its data is in the volume that the image declares.
  prometheus:
    image: prometheus:${TAG}
    restart: unless-stopped
    ports:
      - 9090:9090
    volumes:
      - ./prometheus.yml:/etc/prometheus/prometheus.yml
    healthcheck:
      test: busybox wget -qO- http://127.0.0.1:9090/-/ready
      interval: 2s
      retries: 90

  exporter:
    image: prometheus:${TAG}
    restart: unless-stopped
    init: true
    entrypoint: busybox httpd -f -p 9100 -h /tmp
